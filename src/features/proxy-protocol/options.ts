/** Options for clients that connect through a proxy. */

import { choice, type Kind, refuse } from '../../options/kinds.js'
import { addOptions, type Of } from '../../options/registry.js'
import type { Rows } from '../../options/row.js'
import { parseTrusted } from './trusted-networks.js'

const networks: Kind<string | readonly string[], readonly string[]> = {
  placeholder: 'ADDRESS',
  isList: true,
  read(given, called) {
    const texts: unknown[] = Array.isArray(given) ? given : [given]
    if (texts.length === 0 || !texts.every((text) => typeof text === 'string')) {
      return refuse(called, 'an address, a network or a list of them', given)
    }
    const entries = texts.flatMap((text) => text.trim().split(/[\s,]+/))
    parseTrusted(entries, called)
    return entries
  },
  write: (value) => JSON.stringify(value),
}

export const proxyRows = {
  proxyProtocol: {
    kind: choice(['off', 'required']),
    default: 'off',
    meaning: 'Whether each connection starts with a PROXY protocol header, version 1 or 2.',
    readers: ['kid'],
    excludes: [
      {
        options: ['program', 'kid', 'server'],
        why: 'preforkd reads the header only for a handler module or an app',
      },
    ],
  },
  trustedProxies: {
    kind: networks,
    default: 'loopback',
    meaning:
      'Proxies that are trusted to report client addresses, in PROXY headers or (for the access log) in X-Forwarded-For: addresses, networks such as 10.0.0.0/8, loopback or unix.',
    readers: ['kid'],
  },
} satisfies Rows

declare module '../../options/registry.js' {
  interface AllRows extends Of<typeof proxyRows> {}
}

addOptions(proxyRows, 'tcpKeepAlive')
