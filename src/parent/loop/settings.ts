/** Builds the core's settings from the options, at startup and on each reload. */

import type { CoreSettings } from '../../core/settings.js'
import { hasClients } from '../../options/listen-address.js'
import { type NamesReadBy, type Options, pickOptionsFor } from '../../options/registry.js'
import { kidTraits } from '../../options/serves.js'
import type { Listener } from '../../system/sockets/listeners.js'
import { kidEndsConnections, scaledLateAfter } from '../kids/spawn/own-settings.js'

const never = Number.POSITIVE_INFINITY

/** Builds the core's settings. An option that is off becomes `Infinity`. */
export function buildCoreSettings(
  options: Options,
  listeners: readonly Listener[],
  timeScale = 1,
): CoreSettings {
  const { takesOrders, mayPark, startsAlone } = kidTraits(options.serves)
  const isApp = options.serves.kind === 'app'
  // An app may have a lot to do before it listens, and a paused kid waits for a person.
  const mayStartSlowly = isApp || options.inspectBrk !== undefined
  const coreEntries = Object.entries(pickOptionsFor('core', options)).map(([name, value]) => [
    name,
    value === undefined || value === 'never' ? never : value,
  ])
  return {
    ...(Object.fromEntries(coreEntries) as { [Name in NamesReadBy<'core'>]: CoreSettings[Name] }),
    readyTimeout:
      mayStartSlowly && !options.given.includes('readyTimeout') ? never : options.readyTimeout,
    lateAfter: scaledLateAfter(options, timeScale) ?? never,
    drainsOnReadyTimeout: isApp,
    programsListen: options.listen.length === 0,
    depthKnown: listeners.map(({ depthKnown }) => depthKnown),
    minKids: options.fixed ? options.maxKids : 0,
    maxConnections: options.maxConnections === 0 ? never : options.maxConnections,
    kidEndsConnections: kidEndsConnections(options),
    isSequential: options.blocking === 'on',
    pressure: mayPark,
    takesOrders,
    startsAlone,
    retriesStart: options.retryStart === 'on',
    hasClients: hasClients(options),
    isScheduled: options.schedule !== undefined,
    hasExplicitAcceptTimeout: options.given.includes('acceptTimeout'),
    hasExplicitHangTimeout: options.given.includes('hangTimeout'),
    hasExplicitDrainGrace: options.given.includes('drainGrace'),
    hasExplicitPick: options.given.includes('pick'),
    minSpawnIntervalMs: options.warmupDelay ?? 0,
    timeScale,
  }
}
