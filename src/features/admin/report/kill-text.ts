/** Puts the reason of a kill into words, for `preforkd status` and the status page. Pure. */

import type { KillReason } from '../../../core/events.js'

const phrasesByReason = new Map<string, string>(
  Object.entries({
    'accept timeout': 'for an accept timeout',
    'ready timeout': 'for a ready timeout',
    'connection timeout': 'for a connection timeout',
    hangs: 'for hanging',
    'memory limit': 'at the memory limit',
    'stop timeout': 'for a stop timeout',
    protocol: 'for a protocol error',
    'bad message': 'for a bad message',
    'reads nothing': 'for reading nothing',
    'closed its pipe': 'for closing its pipe',
    'accepts nothing': 'for accepting nothing',
    'bad listener': 'for a bad listener',
    'public port': 'for asking for loopback on a public port',
    'failed reload': 'in a failed reload',
    'quick stop': 'in a quick stop',
    asked: 'on request',
  } satisfies Record<KillReason, string>),
)

/** A phrase that follows "killed". A server of another release may have other reasons. */
export function describeKillReason(reason: string): string {
  return phrasesByReason.get(reason) ?? `for ${reason}`
}
