/** Settings for tests that drive the core without a server. */

import type { CoreSettings } from '../../../src/core/settings.js'
import { parseOptions } from '../../../src/options/parse.js'
import { buildCoreSettings } from '../../../src/parent/loop/settings.js'

const never = Number.POSITIVE_INFINITY

const defaults = buildCoreSettings(parseOptions({ handler: 'h.js' }), [])

/** The CLI's default settings, with a pool of one kid that parks nothing. */
export function settingsWith(changes: Partial<CoreSettings> = {}): CoreSettings {
  return {
    ...defaults,
    isBacklogLengthKnown: [true],
    startKids: 1,
    maxKids: Math.max(4, changes.startKids ?? 1),
    ...staticPool(changes.startKids ?? 1),
    sendsPressureNotices: false,
    measuresLoad: false,
    stopsAtFullCores: false,
    runsHandler: false,
    runsApp: false,
    runsPrograms: false,
    mayHavePendingWork: false,
    runsTcpHandler: false,
    killsBlockedKids: changes.acceptTimeout !== undefined || changes.lateAfter === never,
    spreadsSessions: changes.pick === undefined,
    shedsInOutage: changes.shedAfter === undefined,
    killsAnyHungKid: changes.hangTimeout !== undefined,
    leaveTimeout: changes.stopTimeout ?? defaults.leaveTimeout,
    ...changes,
  }
}

/** Settings for a pool that keeps no spares, never shrinks and never recycles. */
export function staticPool(minKids: number) {
  return {
    minKids,
    minSpare: 0,
    maxSpare: never,
    idleTimeout: never,
    maxConnections: never,
    maxConnectionsJitter: 0,
    maxAge: never,
  }
}
