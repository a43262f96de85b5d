/** Builds the settings that preforkd's own kids get in addition to the public protocol. */

import { hasClients } from '../../../options/listen-address.js'
import { type Options, valuesFor } from '../../../options/registry.js'
import { isOwn, type OwnServes } from '../../../options/serves.js'
import type { KidSettings } from '../../../protocol/kid-settings.js'
import type { WantedKid } from './wanted-kid.js'

/** How long a kid reserves a slot for an order if `lateAfter` is `never`. */
const slotKeptFor = 5

/**
 * Whether the kid, rather than the parent, enforces `connectionTimeout`. That is the case with
 * several slots, and for `program`, because only the kid can kill the programs' process groups.
 */
export function kidEndsConnections({ serves, slots, blocking }: Options): boolean {
  if (blocking === 'on') return false
  return serves.kind === 'program' || (isOwn(serves) && slots > 1)
}

export function ownSettings(
  { options }: Pick<WantedKid, 'options'>,
  serves: OwnServes,
): KidSettings {
  const endsConnections = kidEndsConnections(options)
  return {
    ...valuesFor('kid', options),
    blocking: options.blocking,
    proxyProtocol: options.proxyProtocol,
    serves,
    given: options.given,
    hasClients: hasClients(options),
    keepAliveGiven: options.keepAliveGiven,
    connectionTimeout: endsConnections ? options.connectionTimeout : undefined,
    killedAfter: endsConnections ? undefined : options.connectionTimeout,
    renews: options.connectionTimeout !== undefined,
    lateAfter: options.lateAfter === 'never' ? slotKeptFor : options.lateAfter,
    undumpable: options.user !== undefined,
    parent: process.pid,
  }
}
