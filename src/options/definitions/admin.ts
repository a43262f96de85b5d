/** Options for monitoring and administering a running server. */

import { absolutePath } from '../../common/directory.js'
import { UsageError } from '../../common/errors.js'
import {
  formatListenAddress,
  type ListenAddress,
  parseListenAddress,
  resolveSocketPath,
} from '../listen-address.js'
import type { OptionDefinitions } from '../option-definition.js'
import {
  choiceKind,
  describeValue,
  durationOrOffKind,
  type OptionKind,
  throwInvalidValue,
} from '../option-kinds.js'

/** The longest Unix socket path: sun_path without its NUL. */
const maxSocketPathBytes = 107

/** The control socket's path, or `on` for the default path, which is not known before startup. */
const controlSocketKind: OptionKind<string, string | undefined> = {
  placeholder: 'FILE|on|off',
  canBeOff: true,
  isPath: true,
  pathKeywords: ['on', 'off'],
  parse(input, label) {
    if (input === 'off') return undefined
    if (input === 'on') return input
    if (typeof input !== 'string' || input.trim() === '' || input.includes('\0')) {
      return throwInvalidValue(label, 'on, off or the path of a socket', input)
    }
    const resolvedPath = absolutePath(input)
    if (Buffer.byteLength(resolvedPath) <= maxSocketPathBytes) return resolvedPath
    return throwInvalidValue(label, `a path of at most ${maxSocketPathBytes} bytes`, resolvedPath)
  },
  format: (value) => (value === 'on' ? value : JSON.stringify(value)),
}

/**
 * An address that preforkd opens itself. Inherited sockets are reserved for the server's listeners.
 */
type BindableAddress = Exclude<ListenAddress, { kind: 'fd' | 'handed' }>

/** An address, or `off`. */
const addressKind: OptionKind<string | number, BindableAddress | undefined> = {
  placeholder: 'ADDRESS|off',
  resolvePathIn: resolveSocketPath,
  canBeOff: true,
  parse(input, label) {
    if (input === 'off') return undefined
    if (typeof input !== 'string' && !Number.isInteger(input)) {
      return throwInvalidValue(label, 'an address or off', input)
    }
    const address = parseListenAddress(resolveSocketPath(String(input)), label)
    if (address.tls) throwInvalidValue(label, 'an address without ?tls', input)
    if (address.kind !== 'fd' && address.kind !== 'handed') return address
    throw new UsageError(
      `${label} must be an address that preforkd can bind, not ${describeValue(input)}`,
    )
  },
  format: formatListenAddress,
}

/** Host names, in lower case. */
const hostNamesKind: OptionKind<string | readonly string[], readonly string[]> = {
  placeholder: 'NAME',
  isList: true,
  parse(input, label) {
    const names: unknown[] = Array.isArray(input) ? input : [input]
    return names.map((name) =>
      typeof name === 'string' && /^(?!-)[\w-]+(\.[\w-]+)*$/.test(name)
        ? name.toLowerCase()
        : throwInvalidValue(label, 'host names without ports', name),
    )
  },
  format: (value) => (value.length === 0 ? 'none' : value.join(', ')),
}

export const adminOptionDefinitions = {
  control: {
    kind: controlSocketKind,
    defaultDescription: 'on for the command, off in the library',
    description:
      'The Unix socket through which `preforkd ctl` inspects and controls the server. Use on for the default location, or give a path.',
    consumers: ['parent'],
    changeRequires: 'restart',
    createsAtPath: 'socket',
    isIgnoredByCheck: true,
  },
  status: {
    kind: addressKind,
    default: 'off',
    description: 'Address for the read-only status page and metrics over HTTP.',
    consumers: ['parent'],
    changeRequires: 'restart',
    isIgnoredByCheck: true,
  },
  statusFull: {
    kind: choiceKind(['on', 'off']),
    default: 'off',
    description:
      'Whether the page at the `status` address also shows request paths, labels, options, pids and reasons, which may contain secrets.',
    consumers: ['parent'],
  },
  statusHosts: {
    kind: hostNamesKind,
    default: [],
    description:
      'Host name that clients may use to reach `status`, in addition to IP addresses and localhost.',
    consumers: ['parent'],
  },
  agent: {
    kind: addressKind,
    default: 'off',
    description:
      "The address at which the server answers HAProxy's agent-check, to report how much traffic it can take. Set `weight 100` for the server in HAProxy.",
    consumers: ['parent'],
    changeRequires: 'restart',
    isIgnoredByCheck: true,
  },
  unreadyAfter: {
    kind: durationOrOffKind,
    default: 'off',
    description: 'Once an overload has lasted this long, `/readyz` reports not ready.',
    consumers: ['parent'],
  },
} satisfies OptionDefinitions
