/** Options for clients that connect through a proxy. */

import type { OptionDefinitions } from '../option-definition.js'
import { choiceKind, type OptionKind, throwInvalidValue } from '../option-kinds.js'
import { parseTrustedProxies } from '../trusted-networks.js'

/** A list of addresses and networks. */
export const networkListKind: OptionKind<string | readonly string[], readonly string[]> = {
  placeholder: 'ADDRESS',
  isList: true,
  parse(input, optionName) {
    const texts: unknown[] = Array.isArray(input) ? input : [input]
    if (texts.length === 0 || !texts.every((text) => typeof text === 'string')) {
      return throwInvalidValue(optionName, 'an address, a network or a list of them', input)
    }
    const entries = texts.flatMap((text) => text.trim().split(/[\s,]+/))
    parseTrustedProxies(entries, optionName)
    return entries
  },
  format: (value) => JSON.stringify(value),
}

export const proxyOptionDefinitions = {
  proxyProtocol: {
    kind: choiceKind(['off', 'required']),
    default: 'off',
    description: 'Whether each connection starts with a PROXY protocol header, version 1 or 2.',
    consumers: ['kid'],
    excludes: [
      {
        options: ['program', 'kid', 'server'],
        reason: 'preforkd reads the header only for a handler module or an app',
      },
    ],
  },
  trustedProxies: {
    kind: networkListKind,
    default: 'loopback',
    description:
      'Proxies that are trusted to report client addresses, in PROXY headers or (for the access log) in X-Forwarded-For: addresses, networks such as 10.0.0.0/8, loopback or unix.',
    consumers: ['kid'],
  },
} satisfies OptionDefinitions
