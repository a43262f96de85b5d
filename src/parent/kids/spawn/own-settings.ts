/** Makes the settings for our own kid, beyond the protocol. Used at each spawn. */

import { hasClients } from '../../../options/listen-address.js'
import { type Options, valuesFor } from '../../../options/registry.js'
import { isOwn, type OwnServes } from '../../../options/serves.js'
import type { KidSettings } from '../../../protocol/kid-settings.js'
import type { WantedKid } from './wanted-kid.js'

/** How long, in milliseconds, a kid keeps a slot for an order if `lateAfter` is `never`. */
const slotKeptFor = 5

/**
 * Whether preforkd's own kid ends a connection that takes too long. It does if it has several slots, and if it runs
 * programs, because only the kid can kill their process groups.
 */
export function kidEndsConnections({ serves, slots, blocking }: Options): boolean {
  if (blocking === 'on') return false
  return serves.kind === 'program' || (isOwn(serves) && slots > 1)
}

/** The settings of a kid. */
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
