/** Options for what serves the connections, and where the server listens. */

import { UsageError } from '../../common/errors.js'
import {
  formatAddressWithTls,
  formatListenAddress,
  type ListenAddress,
  parseListenAddress,
  resolveSocketPath,
} from '../listen-address.js'
import type { OptionDefinitions } from '../option-definition.js'
import {
  choiceKind,
  commandKind,
  describeValue,
  integerKind,
  moduleKind,
  type OptionKind,
  throwInvalidValue,
} from '../option-kinds.js'

/** An address as a user may pass it. A number is a port. */
type AddressInput = string | number

/**
 * The `listen` keyword for an app that opens its own listeners, as it does without preforkd. The
 * address list is then empty.
 */
export const listenChosenByApp = 'program'

/** A list of addresses, without duplicate addresses or names. */
const addressesKind: OptionKind<
  AddressInput | readonly AddressInput[],
  readonly Readonly<ListenAddress>[]
> = {
  placeholder: 'ADDRESS',
  isList: true,
  resolvePathIn: resolveSocketPath,
  parse(input, label) {
    const inputs: unknown[] = Array.isArray(input) ? input : [input]
    if (inputs.length === 1 && inputs[0] === listenChosenByApp) return []
    if (inputs.length === 0 || !inputs.every(isAddressInput)) {
      return throwInvalidValue(label, 'an address or a list of addresses', input)
    }
    const addresses = inputs.map((address) =>
      parseListenAddress(resolveSocketPath(String(address)), label),
    )
    if (addresses.length > 1 && addresses.some(({ kind }) => kind === 'none')) {
      throw new UsageError(`${label} must be either addresses or off, not both`)
    }
    assertNoDuplicates(addresses, label)
    return addresses
  },
  format: (value) => value.map(formatAddressWithTls).join(', ') || listenChosenByApp,
}

function isAddressInput(input: unknown): input is AddressInput {
  return typeof input === 'string' || Number.isInteger(input)
}

function assertNoDuplicates(addresses: readonly ListenAddress[], label: string): void {
  const findDuplicate = (texts: readonly string[]) =>
    texts.find((text, i) => texts.indexOf(text) !== i)
  // Port 0 may repeat, because the system picks a free port each time.
  const duplicate = findDuplicate(
    addresses.map(formatListenAddress).filter((each) => !/(^|:)0$/.test(each)),
  )
  if (duplicate !== undefined) {
    throw new UsageError(`${label} lists the address ${describeValue(duplicate)} twice`)
  }
  const name = findDuplicate(addresses.map((address) => address.name))
  if (name !== undefined) {
    throw new UsageError(
      `${label} lists the name ${describeValue(name)} twice: put a unique NAME= before each address`,
    )
  }
}

const servingConflictReason = 'only one of them can serve the connections'

export const servingOptionDefinitions = {
  handler: {
    kind: moduleKind,
    description:
      'The module that exports the connection handler. You must set one of the options handler, app, program, kid and server.',
    consumers: ['parent', 'kid'],
    excludes: [{ options: ['program', 'kid', 'server'], reason: servingConflictReason }],
  },
  app: {
    kind: moduleKind,
    description:
      "A Node.js app that calls listen(). It runs unchanged, and gets its connections from the server's listening sockets.",
    consumers: ['parent', 'kid'],
    excludes: [{ options: ['handler', 'program', 'kid', 'server'], reason: servingConflictReason }],
  },
  program: {
    kind: commandKind,
    description:
      'A shell command to run for each connection, with the socket as its standard input and output.',
    consumers: ['parent', 'kid'],
    excludes: [{ options: ['kid', 'server'], reason: servingConflictReason }],
  },
  kid: {
    kind: commandKind,
    description:
      'A shell command that starts a kid of your own, which must implement the kid protocol.',
    consumers: ['parent'],
    excludes: [{ options: ['server'], reason: servingConflictReason }],
  },
  server: {
    kind: commandKind,
    description:
      'A shell command that starts a server which inherits the listening sockets and accepts connections itself. In the command, $(preforkd.sockets.NAME) expands to the file descriptor of the listener NAME.',
    consumers: ['parent'],
  },
  protocol: {
    kind: choiceKind(['tcp', 'http', 'scgi']),
    default: 'tcp',
    description: 'The protocol of the handler module.',
    consumers: ['kid'],
    excludes: [
      {
        options: ['app', 'program', 'kid', 'server'],
        reason: 'only a handler module has a protocol',
      },
    ],
  },
  listen: {
    kind: addressesKind,
    // Without a host, only clients on this machine can connect.
    default: '8000',
    appDefault: listenChosenByApp,
    autoDescription:
      'the addresses that an app passes to listen(); otherwise 8000, but the command uses :PORT if that variable is set',
    description:
      'Where to listen: 8000 for localhost only, HOST:8000, [::1]:8000, :8000 for all interfaces, unix:/PATH?mode=0660, fd:3, systemd or systemd:NAME. The prefix NAME= names a listener, and the suffix ?tls enables TLS. Use off for an app without clients, such as a queue consumer, and program for the addresses that an app passes to listen().',
    consumers: ['parent'],
    changeRequires: 'upgrade',
  },
  backlog: {
    kind: integerKind(1, 65_535),
    // Same as gunicorn.
    default: 2048,
    description:
      "How many connections can wait in the kernel's listen queue. The kernel limits this to its somaxconn setting.",
    consumers: ['parent', 'core'],
    changeRequires: 'restart',
  },
} satisfies OptionDefinitions
