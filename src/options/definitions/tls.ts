/** Options for TLS, which applies to the addresses with `?tls` in `listen`. */

import { formatAddressWithTls, type ListenAddress } from '../listen-address.js'
import type { CrossOptionRule, OptionDefinitions } from '../option-definition.js'
import { choiceKind, describeValue, durationKind, pathKind, pathListKind } from '../option-kinds.js'

const requiresCertificate = {
  options: { tlsCert: 'any' },
  reason: 'TLS needs a certificate',
} as const

export const tlsOptionDefinitions = {
  tlsCert: {
    kind: pathListKind('a certificate'),
    description:
      'Certificate chain file (PEM). If you give several, SNI selects one for each client.',
    consumers: ['parent'],
    excludes: [
      {
        options: ['app'],
        reason: 'an app sets up TLS itself, for example with https.createServer',
      },
      {
        options: ['program', 'kid', 'server'],
        reason: 'preforkd terminates TLS only for a handler module',
      },
      { options: ['blocking'], reason: 'TLS in Node.js needs the event loop' },
    ],
  },
  tlsKey: {
    kind: pathListKind('a private key'),
    defaultDescription: 'the tlsCert file',
    description: 'Private key file (PEM); one for each tlsCert, in the same order.',
    consumers: ['parent'],
    requiredOptions: requiresCertificate,
  },
  tlsClients: {
    kind: choiceKind(['off', 'ask', 'require']),
    default: 'off',
    description:
      'Whether to request a client certificate (mTLS). With require, clients without a valid one are rejected. With ask, they are served anyway.',
    consumers: ['kid'],
    requiredOptions: {
      options: { tlsCert: 'any', tlsCa: 'any' },
      reason: 'client certificates must be verified against a CA',
    },
  },
  tlsCa: {
    kind: pathKind('FILE', 'CA certificates'),
    description: 'File with the CA certificates that verify client certificates (PEM).',
    consumers: ['parent'],
    requiredOptions: {
      options: { tlsClients: ['ask', 'require'] },
      reason: 'otherwise no client is asked for a certificate',
    },
  },
  handshakeTimeout: {
    kind: durationKind,
    default: '10s',
    description: 'Timeout for the TLS handshake.',
    consumers: ['kid'],
    requiredOptions: requiresCertificate,
  },
} satisfies OptionDefinitions

export const tlsOptionRules: readonly CrossOptionRule[] = [
  {
    options: ['tlsCert'],
    description: 'requires an address with `?tls` in `listen`, and vice versa',
    findViolation({ tlsCert, listen = [], app }) {
      const tlsAddress = (listen as readonly ListenAddress[]).find(({ tls }) => tls)
      if (tlsAddress === undefined) {
        return tlsCert === undefined
          ? undefined
          : 'tlsCert requires an address like "0.0.0.0:443?tls" in listen: other addresses do not use TLS'
      }
      const optionText = `listen ${describeValue(formatAddressWithTls(tlsAddress))}`
      if (app !== undefined)
        return `${optionText} and app cannot be combined: an app sets up TLS itself, for example with https.createServer`
      return tlsCert === undefined
        ? `${optionText} requires tlsCert: TLS needs a certificate`
        : undefined
    },
  },
  {
    options: ['tlsKey'],
    description: 'as many files as `tlsCert` has',
    findViolation({ tlsCert, tlsKey }) {
      const [certs, keys] = [tlsCert, tlsKey].map(
        (files) => (files as string[] | undefined)?.length,
      )
      return keys === undefined || keys === certs
        ? undefined
        : `tlsKey must have one file per tlsCert, ${certs} instead of ${keys}: each certificate needs its own key`
    },
  },
]
