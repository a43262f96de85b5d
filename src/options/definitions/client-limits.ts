/** Options that refuse a client by its address. */

import type { OptionConflict, OptionDefinitions } from '../option-definition.js'
import { integerOrKeywordKind, type KeywordInput, type OptionKind } from '../option-kinds.js'
import { networkListKind } from './proxy-protocol.js'

/** The highest `maxPerClient`. A connection costs a system call for each one that its client has. */
export const maxConnectionsPerClient = 1_000

const countKind = integerOrKeywordKind('off', 1, maxConnectionsPerClient)
const countOrOffKind: OptionKind<number | KeywordInput<'off'>, number | undefined> = {
  ...countKind,
  canBeOff: true,
  parse(input, label) {
    const count = countKind.parse(input, label)
    return count === 'off' ? undefined : count
  },
}

const unenforceableConflict: OptionConflict = {
  options: ['app', 'kid', 'server'],
  reason: 'preforkd can enforce it only for handler and program',
}

export const clientLimitOptionDefinitions = {
  maxPerClient: {
    kind: countOrOffKind,
    default: 'off',
    description:
      'How many connections one client address may have open, across all kids. IPv6 addresses in the same /64 network count as one client.',
    consumers: ['kid'],
    excludes: [unenforceableConflict],
  },
  allowFrom: {
    kind: networkListKind,
    defaultDescription: 'every client',
    description:
      'Serve only these clients. Each value is an address, a network such as 10.0.0.0/8, loopback or unix.',
    consumers: ['kid'],
    excludes: [unenforceableConflict],
  },
} satisfies OptionDefinitions
