/** Options for monitoring and administering a running server. */

import { absolutePath } from '../../directory.js'
import { UsageError } from '../../errors.js'
import { choice, durationOrOff, type Kind, refuse, show } from '../../options/kinds.js'
import {
  formatListenAddress,
  type ListenAddress,
  parseListenAddress,
} from '../../options/listen-address.js'
import { addOptions, type Of } from '../../options/registry.js'
import type { Rows } from '../../options/row.js'

/** The longest Unix socket path: sun_path without its NUL. */
const longestPath = 107

/** The control socket's path, or `on` for the default path, which is not known before startup. */
const controlPlace: Kind<string, string | undefined> = {
  placeholder: 'FILE|on|off',
  hasOff: true,
  isPath: true,
  words: ['on', 'off'],
  read(given, called) {
    if (given === 'off') return undefined
    if (given === 'on') return given
    if (typeof given !== 'string' || given.trim() === '' || given.includes('\0')) {
      return refuse(called, 'on, off or the path of a socket', given)
    }
    const absolute = absolutePath(given)
    if (Buffer.byteLength(absolute) <= longestPath) return absolute
    return refuse(called, `a path of at most ${longestPath} bytes`, absolute)
  },
  write: (value) => (value === 'on' ? value : JSON.stringify(value)),
}

/**
 * An address that preforkd opens itself. Inherited sockets are reserved for the server's listeners.
 */
type OwnAddress = Exclude<ListenAddress, { kind: 'fd' | 'handed' }>

/** An address, or `off`. */
const place: Kind<string | number, OwnAddress | undefined> = {
  placeholder: 'ADDRESS|off',
  hasOff: true,
  read(given, called) {
    if (given === 'off') return undefined
    if (typeof given !== 'string' && !Number.isInteger(given)) {
      return refuse(called, 'an address or off', given)
    }
    const address = parseListenAddress(String(given), called)
    if (address.tls) refuse(called, 'an address without ?tls', given)
    if (address.kind !== 'fd' && address.kind !== 'handed') return address
    throw new UsageError(`${called} must be an address that preforkd can bind, not ${show(given)}`)
  },
  write: formatListenAddress,
}

/** Host names, in lower case. */
const hosts: Kind<string | readonly string[], readonly string[]> = {
  placeholder: 'NAME',
  isList: true,
  read(given, called) {
    const names: unknown[] = Array.isArray(given) ? given : [given]
    return names.map((name) =>
      typeof name === 'string' && /^(?!-)[\w-]+(\.[\w-]+)*$/.test(name)
        ? name.toLowerCase()
        : refuse(called, 'host names without ports', name),
    )
  },
  write: (value) => (value.length === 0 ? 'none' : value.join(', ')),
}

export const adminRows = {
  control: {
    kind: controlPlace,
    usually: 'on for the command, off in the library',
    meaning:
      'Unix socket that `preforkd ctl` uses to inspect and control the server: on for the default location, or a path.',
    readers: ['parent'],
    change: 'restart',
    makes: 'socket',
    isForServing: true,
  },
  status: {
    kind: place,
    default: 'off',
    meaning: 'Address for the read-only status page and metrics over HTTP.',
    readers: ['parent'],
    change: 'restart',
    isForServing: true,
  },
  statusFull: {
    kind: choice(['on', 'off']),
    default: 'off',
    meaning:
      'Whether `status` also shows request paths, labels, options, pids and reasons, which may contain secrets.',
    readers: ['parent'],
  },
  statusHosts: {
    kind: hosts,
    default: [],
    meaning:
      'Host name that clients may use to reach `status`, in addition to IP addresses and localhost.',
    readers: ['parent'],
  },
  agent: {
    kind: place,
    default: 'off',
    meaning:
      "Address for HAProxy's agent-check, which reports how much traffic the server can take; set `weight 100` in HAProxy.",
    readers: ['parent'],
    change: 'restart',
    isForServing: true,
  },
  unreadyAfter: {
    kind: durationOrOff,
    default: 'off',
    meaning: 'Once an overload has lasted this long, `/readyz` reports not ready.',
    readers: ['parent'],
  },
} satisfies Rows

declare module '../../options/registry.js' {
  interface AllRows extends Of<typeof adminRows> {}
}

addOptions(adminRows, 'log')
