/** Builds the core's settings from the options, at startup and on each reload. */

import type { CoreSettings } from '../../core/settings.js'
import { hasClients } from '../../options/listen-address.js'
import {
  type OptionNamesReadBy,
  type Options,
  pickOptionsForConsumer,
} from '../../options/registry.js'
import { kidTraitsOf, usesBuiltinKid } from '../../options/serve-target.js'
import type { Listener } from '../../system/sockets/listeners.js'
import { kidEnforcesConnectionTimeout, scaledLateAfter } from '../kids/spawn/kid-settings.js'

const never = Number.POSITIVE_INFINITY

/** Builds the core's settings. An option that is off becomes `Infinity`. */
export function buildCoreSettings(
  options: Options,
  listeners: readonly Listener[],
  timeScale = 1,
): CoreSettings {
  const { takesOrders, mayPark, startsAlone: startsFirstKidAlone } = kidTraitsOf(options.serves)
  const isApp = options.serves.kind === 'app'
  const runsHandler = options.serves.kind === 'handler'
  const coreEntries = Object.entries(pickOptionsForConsumer('core', options)).map(
    ([name, value]) => [name, value === undefined || value === 'never' ? never : value],
  )
  return {
    ...(Object.fromEntries(coreEntries) as {
      [Name in OptionNamesReadBy<'core'>]: CoreSettings[Name]
    }),
    ...options.policies,
    readyTimeout: options.policies.limitsStartTime ? options.readyTimeout : never,
    lateAfter: scaledLateAfter(options, timeScale) ?? never,
    drainsOnReadyTimeout: isApp,
    appsCallListen: options.listen.length === 0,
    isBacklogLengthKnown: listeners.map(({ depthKnown }) => depthKnown),
    minKids: options.fixed ? options.maxKids : 0,
    measuresLoad: !options.fixed && usesBuiltinKid(options.serves),
    maxConnections: options.maxConnections === 0 ? never : options.maxConnections,
    kidEnforcesConnectionTimeout: kidEnforcesConnectionTimeout(options),
    isSequential: options.blocking === 'on',
    sendsPressureNotices: mayPark,
    takesOrders,
    startsFirstKidAlone,
    mayHavePendingWork: isApp || runsHandler,
    runsHandler,
    runsApp: isApp,
    runsPrograms: options.serves.kind === 'program',
    runsTcpHandler: options.serves.kind === 'handler' && options.serves.protocol === 'tcp',
    retriesStart: options.retryStart === 'on',
    hasClients: hasClients(options),
    isScheduled: options.schedule !== undefined,
    minSpawnIntervalMs: options.warmupDelay ?? 0,
    timeScale,
  }
}
