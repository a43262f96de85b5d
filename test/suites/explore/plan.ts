/** The plan of a simulation. It determines the whole run, so a failing plan can be shrunk. */

import type { CoreSettings } from '../../../src/core/settings.js'
import { settingsWith } from '../../support/harness/core-settings.js'
import { classicRoundSettings } from '../../unit/core/scenario.js'
import { type Fault, faults } from './faults.js'
import { Random } from './random.js'

const never = Number.POSITIVE_INFINITY

export interface Plan {
  readonly seed: number
  /** The number of clients, and for how long faults are injected. */
  readonly clients: number
  readonly durationMs: number
  readonly faults: readonly Fault[]
}

/** A plan with up to five kinds of faults. One plan in five has none. */
export function randomPlan(seed: number, clients = 1_000): Plan {
  const random = new Random(seed, 'plan')
  const kinds = Object.keys(faults) as Fault[]
  const count = random.chance(20) ? 0 : random.between(1, 5)
  const chosenFaults = new Set(Array.from({ length: count }, () => random.pick(kinds)))
  return { seed, clients, durationMs: 60_000, faults: [...chosenFaults] }
}

/** Random kid settings that the core does not know about. */
export function randomKidSettings(seed: number): { maxParked?: number } {
  const random = new Random(seed, 'kids')
  return random.chance(30) ? { maxParked: random.pick([1, 3, 10]) } : {}
}

/** Whether the kids serve an app: their slots are no limit, and they may have a journal. */
export function isRandomApp(seed: number, settings: CoreSettings): boolean {
  const mayBeApp = settings.sendsPressureNotices && settings.overload === 'graceful'
  return mayBeApp && settings.slots > 2 && new Random(seed, 'app').chance(60)
}

/** Decides which requests fail: none, some in every kid, or all in some kids. */
export function randomFailures(seed: number): (kid: { number: number }) => boolean {
  const random = new Random(seed, 'failures')
  if (random.chance(50)) return () => false
  const percent = random.pick([0, 2, 50, 100])
  const hasBrokenKids = percent === 0 || random.chance(50)
  return ({ number }) => (hasBrokenKids && number % 3 === 1) || random.chance(percent)
}

/** Random core settings, covering all kinds of servers. */
export function randomSettings(seed: number): CoreSettings {
  const random = new Random(seed, 'settings')
  const kids = random.between(1, 8)
  const slots = random.pick([1, 1, 2, 3, 4, 8, 100])
  const isKnown = random.chance(80)
  const minSpare = random.upTo(3)
  const maxKids = Math.max(minSpare, kids) + random.upTo(4)
  const pool = random.chance(50)
    ? { startKids: kids, minKids: kids, maxKids: kids }
    : {
        startKids: minSpare > 0 ? kids : 0,
        minKids: 0,
        maxKids,
        minSpare,
        maxSpare: Math.max(1, minSpare + random.upTo(3)),
        idleTimeout: 3_000,
      }
  const overload = random.pick([
    {},
    {},
    { overload: 'abrupt' as const },
    isKnown ? { shedAfter: random.pick([20, 1_000]) } : {},
  ])
  const sendsPressureNotices = random.chance(50)
  const inTurn = !sendsPressureNotices && random.chance(30)
  return settingsWith({
    ...pool,
    ...overload,
    slots,
    isBacklogLengthKnown: Array.from({ length: random.pick([1, 1, 2, 3]) }, () => isKnown),
    pick: random.pick(['warm', 'fair']),
    standingOrders: random.pick(['on', 'on', 'off']),
    ...random.pick([{}, {}, {}, classicRoundSettings, { maxOrders: 2 }]),
    sendsPressureNotices,
    runsHandler: true,
    isSequential: inTurn,
    maxConnections: random.pick([never, never, 1, 3, 50]),
    maxConnectionsJitter: random.pick([0, 0.1]),
    maxAge: random.pick([never, never, 2_500]),
    connectionTimeout: random.pick([never, never, 2_000]),
    kidEnforcesConnectionTimeout: slots > 1 && !inTurn,
    stopTimeout: random.pick([30_000, 5_000]),
    ...(random.chance(30) && { acceptTimeout: 1_000 }),
    ...(random.chance(30) && { hangTimeout: 4_000 }),
    limitsLastJob: random.chance(20),
  })
}
