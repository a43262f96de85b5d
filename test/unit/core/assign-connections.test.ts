/** Tests how waiting connections are assigned to kids. */

import { test } from 'tap'
import { newKid, type Order } from '../../../src/core/kids/kid-record.js'
import type { KidState } from '../../../src/core/kids/kid-states.js'
import { assignConnections } from '../../../src/core/orders/assign-connections.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { getListener, newState, type State } from '../../../src/core/state.js'
import { newStep } from '../../../src/core/step.js'
import { settingsWith } from '../../support/harness/core-settings.js'
import fc from '../../support/harness/fast-check.js'
import { Scenario } from './scenario.js'

const never = Number.POSITIVE_INFINITY

const order: Order = {
  isForRequestQueue: false,
  seq: 1,
  listener: 0,
  count: 1,
  timeoutStartedAt: 0,
  dueAt: never,
  isStanding: false,
  isLate: false,
  isEmptyAnswerExcused: false,
}

/** A short description of a kid. In a list, later kids became idle more recently. */
interface KidSketch {
  held?: number
  parked?: number
  detached?: number
  slots?: number
  state?: KidState
  suspect?: boolean
  empty?: boolean
}

function stateWith(sketches: readonly KidSketch[], changes: Partial<CoreSettings> = {}): State {
  const state = newState(settingsWith(changes))
  for (const listener of state.listeners) {
    listener.hasSuspects = sketches.some(({ suspect }) => suspect)
    listener.emptyAttempt = sketches.some(({ empty }) => empty) ? 0 : -1
  }
  sketches.forEach(
    (
      { held = 0, parked = 0, slots = 1, detached = 0, state: name = 'idle', suspect, empty },
      at,
    ) => {
      state.kids.set(at + 1, {
        ...newKid(at + 1, at, 1, state.settings, 0),
        stage: name === 'pending' || name === 'leaving' || name === 'killed' ? name : 'up',
        order:
          name === 'ordered' || name === 'late' ? { ...order, isLate: name === 'late' } : undefined,
        slots,
        fullThreshold: slots,
        held: name === 'busy' ? slots : held,
        parked,
        detached,
        deadline: never,
        lastUsedAt: at + 1,
        emptyAnswers: [suspect ? 1 : 0],
        emptyAttempt: [empty ? 0 : -1],
      })
    },
  )
  return state
}

/** The assignments, formatted as `KIDxCOUNT`. */
function assignments(state: State, waitingCount: number, minKids = 0, maxKids = never): string {
  return assignConnections(newStep(state, 0), getListener(state, 0), waitingCount, minKids, maxKids)
    .map(({ kid, count }) => `${kid.number}x${count}`)
    .join(' ')
}

const threeIdle: KidSketch[] = [{}, {}, {}]
const unevenlyLoaded: KidSketch[] = [
  { slots: 4, held: 2 },
  { slots: 4, held: 0 },
  { slots: 4, held: 1 },
]
const twoIdleAnd = (sketches: KidSketch): KidSketch[] => [{}, {}, sketches]
const assignmentCases: [string, KidSketch[], Partial<CoreSettings>, number, string][] = [
  ['pick warm: a single connection goes to the most recently idle kid', threeIdle, {}, 1, '3x1'],
  [
    'pick fair: a single connection goes to the longest-idle kid',
    threeIdle,
    { pick: 'fair' },
    1,
    '1x1',
  ],
  ['pick warm: two connections go to the two most recently idle kids', threeIdle, {}, 2, '3x1 2x1'],
  [
    'pick fair: two connections go to the two longest-idle kids',
    threeIdle,
    { pick: 'fair' },
    2,
    '1x1 2x1',
  ],
  [
    'choosing kids: connections beyond the free slots stay in the backlog',
    threeIdle,
    {},
    9,
    '3x1 2x1 1x1',
  ],
  [
    'choosing kids: the least loaded kid comes before the most recently idle one',
    unevenlyLoaded,
    {},
    1,
    '2x1',
  ],
  [
    'choosing kids: every idle kid gets one connection before any gets two',
    unevenlyLoaded,
    {},
    3,
    '2x1 3x1 1x1',
  ],
  [
    'choosing kids: an extra connection goes to the least loaded kid',
    unevenlyLoaded,
    {},
    4,
    '2x2 3x1 1x1',
  ],
  [
    'choosing kids: further connections fill the kids level by level',
    unevenlyLoaded,
    {},
    6,
    '2x3 3x2 1x1',
  ],
  ['choosing kids: no kid gets more than its free slots', unevenlyLoaded, {}, 99, '2x4 3x3 1x2'],
  [
    'choosing kids: kids with different slot counts are filled to the same level',
    [{ slots: 2 }, { slots: 8 }],
    {},
    6,
    '2x4 1x2',
  ],
  [
    'pick warm: a kid suspected of empty answers is tried first among equally loaded kids',
    [{ suspect: true }, {}, {}],
    {},
    1,
    '1x1',
  ],
  [
    'pick fair: a kid suspected of empty answers is tried first among equally loaded kids',
    twoIdleAnd({ suspect: true }),
    { pick: 'fair' },
    1,
    '3x1',
  ],
  [
    'choosing kids: a suspected kid does not come before a less loaded one',
    [{ slots: 2, held: 1, suspect: true }, {}],
    {},
    1,
    '2x1',
  ],
  [
    'choosing kids: a kid that answered 0 in this attempt is skipped',
    twoIdleAnd({ empty: true }),
    {},
    3,
    '2x1 1x1',
  ],
  ['choosing kids: no kid is ordered if all have answered 0', [{ empty: true }], {}, 1, ''],
  ['choosing kids: no kid is ordered if the backlog is empty', threeIdle, {}, 0, ''],
  [
    'choosing kids: no kid is ordered if none is idle',
    twoIdleAnd({ state: 'busy' }).slice(2),
    {},
    1,
    '',
  ],
]
for (const [title, sketches, changes, waiting, expected] of assignmentCases) {
  test(title, async (t) => {
    t.equal(assignments(stateWith(sketches, changes), waiting), expected)
  })
}

test('choosing kids: at equal load, fewer parked connections come first, in steps of 20%', async (t) => {
  const order = (...parked: number[]) =>
    assignments(stateWith(parked.map((n) => ({ parked: n }))), 9)
  t.equal(order(0, 1, 2), '1x1 2x1 3x1', '0 parked comes before 1, and 1 before 2')
  t.equal(order(3, 2, 1), '3x1 2x1 1x1')
  t.equal(
    order(16, 17, 15),
    '3x1 2x1 1x1',
    '16 and 17 are in the same bucket, so the warmer kid wins',
  )
  t.equal(order(128, 150, 127), '3x1 2x1 1x1', '128 and 150 are in the same bucket')
  t.equal(order(128, 153), '1x1 2x1')
  const longLivedKids: KidSketch[] = [
    { detached: 2 },
    { parked: 99, detached: 1 },
    { slots: 2, held: 1 },
  ]
  t.equal(
    assignments(stateWith(longLivedKids), 9),
    '2x1 1x1 3x1',
    'detached connections count before parked ones',
  )
  const loadedKids: KidSketch[] = [{ slots: 2, held: 1 }, { parked: 99 }]
  t.equal(assignments(stateWith(loadedKids), 1), '2x1', 'connections in slots count first')
  const suspectKids: KidSketch[] = [{ suspect: true, parked: 1 }, {}]
  t.equal(
    assignments(stateWith(suspectKids), 1),
    '2x1',
    'suspicion counts after parked connections',
  )
})

for (const state of ['pending', 'ordered', 'late', 'busy', 'leaving', 'killed'] as const) {
  test(`choosing kids: a kid that is ${state} is never chosen`, async (t) => {
    t.equal(assignments(stateWith([{ state, slots: 9 }, {}]), 5), '2x1')
  })
}

test('choosing kids: new sticky sessions are spread evenly, unless the pick option is set', async (t) => {
  const ownersWith = (changes: Partial<CoreSettings>) => {
    const scenario = Scenario.ready({ startKids: 4, maxKids: 4, ...changes })
    const serveConnection = () => {
      scenario.advance(1)
      scenario.arriveAndTurn()
      const [kid = 0] = scenario.kidsInState('ordered')
      scenario.answerOrder(kid, 1)
      scenario.finishConnection(kid)
      return kid
    }
    return Array.from({ length: 8 }, () => {
      const owner = serveConnection()
      scenario.receiveLine(owner, 'sessions on')
      // Each client opens a second connection.
      serveConnection()
      return owner
    })
  }
  const owners = ownersWith({})
  t.strictSame(owners.sort(), [1, 1, 2, 2, 3, 3, 4, 4])
  t.equal(new Set(ownersWith({ pick: 'warm' })).size, 1)
})

test('choosing kids: after late orders, more kids get an order than there are waiting connections', async (t) => {
  t.equal(assignments(stateWith(threeIdle), 1, 2), '3x1 2x1')
  t.equal(
    assignments(stateWith(threeIdle), 1, 8),
    '3x1 2x1 1x1',
    'limited by the number of idle kids',
  )
})

test('choosing kids: while an order is late, no kid gets more than one connection', async (t) => {
  const lateKid: KidSketch = { state: 'late', slots: 8 }
  t.equal(assignments(stateWith([lateKid, { slots: 8 }, { slots: 8 }]), 9), '3x1 2x1')
})

test('choosing kids: no more kids are ordered than maxOrders allows', async (t) => {
  t.equal(assignments(stateWith(threeIdle), 3, 0, 2), '3x1 2x1')
  t.equal(assignments(stateWith(threeIdle), 3, 0, 1), '3x1')
  t.equal(assignments(stateWith(threeIdle), 3, 0, 0), '')
})

test('choosing kids: with maxOrders, no kid gets two connections while another is idle', async (t) => {
  const sketches: KidSketch[] = [{ slots: 4 }, { slots: 4 }, { slots: 4 }, { slots: 4 }]
  t.equal(assignments(stateWith(sketches), 4, 0, 2), '4x1 3x1')
  t.equal(assignments(stateWith(sketches), 8, 0, 2), '4x2 3x2')
})

test('choosing kids: in any pool, connections are spread evenly and never exceed the slots', async (t) => {
  const kid = fc
    .record({
      slots: fc.integer({ min: 1, max: 6 }),
      taken: fc.nat({ max: 5 }),
      empty: fc.boolean(),
    })
    .map(({ slots, taken, empty }) => ({ slots, held: Math.min(taken, slots - 1), empty }))
  const run = (sketches: KidSketch[], waiting: number, pick: 'warm' | 'fair') => {
    const state = stateWith(sketches, { pick })
    const assigned = assignConnections(newStep(state, 0), getListener(state, 0), waiting, 0, never)
    const candidates = [...state.kids.values()].filter(({ emptyAttempt }) => emptyAttempt[0] !== 0)
    const freeSlots = candidates.reduce((sum, { slots, held }) => sum + slots - held, 0)
    const sum = assigned.reduce((total, { count }) => total + count, 0)
    const loadAfter = ({ kid, count }: (typeof assigned)[number]) => kid.held + count
    const lowestLoad = Math.min(
      never,
      ...assigned.filter((s) => loadAfter(s) < s.kid.slots).map(loadAfter),
    )
    return (
      sum === Math.min(waiting, freeSlots) &&
      assigned.length === Math.min(waiting, candidates.length) &&
      assigned.every(({ kid, count }) => count >= 1 && kid.held + count <= kid.slots) &&
      // A kid that got several connections ends at most one level above the lowest kid with room.
      assigned.every((s) => s.count === 1 || loadAfter(s) <= lowestLoad + 1)
    )
  }
  fc.assert(
    fc.property(
      fc.array(kid, { maxLength: 6 }),
      fc.nat({ max: 40 }),
      fc.constantFrom('warm' as const, 'fair' as const),
      run,
    ),
    { numRuns: 1_000 },
  )
  t.pass()
})
