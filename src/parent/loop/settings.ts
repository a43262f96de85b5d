/** Builds the core's settings from the options, at startup and on each reload. */

import type { CoreSettings } from '../../core/settings.js'
import { hasClients } from '../../options/listen-address.js'
import {
  type OptionNamesReadBy,
  type Options,
  pickOptionsForConsumer,
} from '../../options/registry.js'
import { kidTraitsOf, usesBuiltinKid } from '../../options/serve-target.js'
import { hasNoSlotLimit } from '../../protocol/kid-settings.js'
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
    readyTimeout: hasReadyTimeout(options) ? options.readyTimeout : never,
    lateAfter: scaledLateAfter(options, timeScale) ?? never,
    drainsOnReadyTimeout: isApp,
    appsCallListen: options.listen.length === 0,
    isBacklogLengthKnown: listeners.map(({ depthKnown }) => depthKnown),
    minKids: options.fixed ? options.maxKids : 0,
    measuresLoad: !options.fixed && usesBuiltinKid(options.serves),
    growsWithLoad: hasNoSlotLimit(options) && !options.given.includes('minSpare'),
    stopsAtFullCores: stopsAtFullCores(options),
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
    hasExplicitAcceptTimeout: options.given.includes('acceptTimeout'),
    hasExplicitHangTimeout: options.given.includes('hangTimeout'),
    hasExplicitDrainGrace: options.given.includes('drainGrace'),
    hasExplicitLeaveTimeout: options.given.includes('leaveTimeout'),
    hasExplicitPickOption: options.given.includes('pick'),
    hasExplicitRetryStart: options.given.includes('retryStart'),
    hasExplicitShedAfter: options.given.includes('shedAfter'),
    minSpawnIntervalMs: options.warmupDelay ?? 0,
    timeScale,
  }
}

/** Where clients may be shed, a smaller pool would cost them more than time. */
function stopsAtFullCores({ serves, slots, fixed, overload, shedAfter, given }: Options): boolean {
  const mayShed = overload === 'abrupt' || shedAfter !== undefined
  const isAutomatic = !fixed && !given.includes('minSpare')
  return serves.kind === 'handler' && slots === 1 && isAutomatic && !mayShed
}

/** An app may have a lot to do before it listens, and a paused kid waits for a person. */
export function hasReadyTimeout({ serves, inspectBrk, given }: Options): boolean {
  return given.includes('readyTimeout') || (serves.kind !== 'app' && inspectBrk === undefined)
}
