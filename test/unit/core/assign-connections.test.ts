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
  sparesBlockedKid: false,
  seq: 1,
  listener: 0,
  count: 1,
  timeoutStartedAt: 0,
  dueAt: never,
  isStanding: false,
  standingCount: undefined,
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

interface Demand {
  /** The number of connections in the backlog. */
  readonly waiting: number
  /** How many kids must and may get an order. */
  readonly minKids?: number
  readonly maxKids?: number
}

/** The assignments in their order, such as `kid2 gets 3, kid1 gets 1`. */
function assignments(state: State, { waiting, minKids = 0, maxKids = never }: Demand): string {
  return assignConnections(newStep(state, 0), getListener(state, 0), waiting, minKids, maxKids)
    .map(({ kid, count }) => `kid${kid.number} gets ${count}`)
    .join(', ')
}

const threeIdle: KidSketch[] = [{}, {}, {}]
const unevenlyLoaded: KidSketch[] = [
  { slots: 4, held: 2 },
  { slots: 4, held: 0 },
  { slots: 4, held: 1 },
]
const twoIdleAnd = (sketches: KidSketch): KidSketch[] => [{}, {}, sketches]

interface AssignmentCase {
  readonly title: string
  readonly kids: readonly KidSketch[]
  readonly settings?: Partial<CoreSettings>
  readonly waiting: number
  readonly expected: string
}

const assignmentCases: AssignmentCase[] = [
  {
    title: 'pick warm: a single connection goes to the most recently idle kid',
    kids: threeIdle,
    waiting: 1,
    expected: 'kid3 gets 1',
  },
  {
    title: 'pick fair: a single connection goes to the longest-idle kid',
    kids: threeIdle,
    settings: { pick: 'fair' },
    waiting: 1,
    expected: 'kid1 gets 1',
  },
  {
    title: 'pick warm: two connections go to the two most recently idle kids',
    kids: threeIdle,
    waiting: 2,
    expected: 'kid3 gets 1, kid2 gets 1',
  },
  {
    title: 'pick fair: two connections go to the two longest-idle kids',
    kids: threeIdle,
    settings: { pick: 'fair' },
    waiting: 2,
    expected: 'kid1 gets 1, kid2 gets 1',
  },
  {
    title: 'choosing kids: connections beyond the free slots stay in the backlog',
    kids: threeIdle,
    waiting: 9,
    expected: 'kid3 gets 1, kid2 gets 1, kid1 gets 1',
  },
  {
    title: 'choosing kids: the least loaded kid comes before the most recently idle one',
    kids: unevenlyLoaded,
    waiting: 1,
    expected: 'kid2 gets 1',
  },
  {
    title: 'choosing kids: every idle kid gets one connection before any gets two',
    kids: unevenlyLoaded,
    waiting: 3,
    expected: 'kid2 gets 1, kid3 gets 1, kid1 gets 1',
  },
  {
    title: 'choosing kids: an extra connection goes to the least loaded kid',
    kids: unevenlyLoaded,
    waiting: 4,
    expected: 'kid2 gets 2, kid3 gets 1, kid1 gets 1',
  },
  {
    title: 'choosing kids: further connections fill the kids level by level',
    kids: unevenlyLoaded,
    waiting: 6,
    expected: 'kid2 gets 3, kid3 gets 2, kid1 gets 1',
  },
  {
    title: 'choosing kids: no kid gets more than its free slots',
    kids: unevenlyLoaded,
    waiting: 99,
    expected: 'kid2 gets 4, kid3 gets 3, kid1 gets 2',
  },
  {
    title: 'choosing kids: kids with different slot counts are filled to the same level',
    kids: [{ slots: 2 }, { slots: 8 }],
    waiting: 6,
    expected: 'kid2 gets 4, kid1 gets 2',
  },
  {
    title: 'pick warm: a kid suspected of empty answers is tried first among equally loaded kids',
    kids: [{ suspect: true }, {}, {}],
    waiting: 1,
    expected: 'kid1 gets 1',
  },
  {
    title: 'pick fair: a kid suspected of empty answers is tried first among equally loaded kids',
    kids: twoIdleAnd({ suspect: true }),
    settings: { pick: 'fair' },
    waiting: 1,
    expected: 'kid3 gets 1',
  },
  {
    title: 'choosing kids: a suspected kid does not come before a less loaded one',
    kids: [{ slots: 2, held: 1, suspect: true }, {}],
    waiting: 1,
    expected: 'kid2 gets 1',
  },
  {
    title: 'choosing kids: a kid that answered 0 in this attempt is skipped',
    kids: twoIdleAnd({ empty: true }),
    waiting: 3,
    expected: 'kid2 gets 1, kid1 gets 1',
  },
  {
    title: 'choosing kids: no kid is ordered if all have answered 0',
    kids: [{ empty: true }],
    waiting: 1,
    expected: '',
  },
  {
    title: 'choosing kids: no kid is ordered if the backlog is empty',
    kids: threeIdle,
    waiting: 0,
    expected: '',
  },
  {
    title: 'choosing kids: no kid is ordered if none is idle',
    kids: twoIdleAnd({ state: 'busy' }).slice(2),
    waiting: 1,
    expected: '',
  },
]

for (const { title, kids, settings, waiting, expected } of assignmentCases) {
  test(title, async (t) => {
    t.equal(assignments(stateWith(kids, settings), { waiting }), expected)
  })
}

test('choosing kids: at equal load, fewer parked connections come first, in steps of 20%', async (t) => {
  const assignByParked = (...parked: number[]) =>
    assignments(stateWith(parked.map((n) => ({ parked: n }))), { waiting: 9 })
  t.equal(
    assignByParked(0, 1, 2),
    'kid1 gets 1, kid2 gets 1, kid3 gets 1',
    '0 parked comes before 1, and 1 before 2',
  )
  t.equal(assignByParked(3, 2, 1), 'kid3 gets 1, kid2 gets 1, kid1 gets 1')
  t.equal(
    assignByParked(16, 17, 15),
    'kid3 gets 1, kid2 gets 1, kid1 gets 1',
    '16 and 17 are in the same bucket, so the warmer kid wins',
  )
  t.equal(
    assignByParked(128, 150, 127),
    'kid3 gets 1, kid2 gets 1, kid1 gets 1',
    '128 and 150 are in the same bucket',
  )
  t.equal(assignByParked(128, 153), 'kid1 gets 1, kid2 gets 1')
  const longLivedKids: KidSketch[] = [
    { detached: 2 },
    { parked: 99, detached: 1 },
    { slots: 2, held: 1 },
  ]
  t.equal(
    assignments(stateWith(longLivedKids), { waiting: 9 }),
    'kid2 gets 1, kid1 gets 1, kid3 gets 1',
    'detached connections count before parked ones',
  )
  const loadedKids: KidSketch[] = [{ slots: 2, held: 1 }, { parked: 99 }]
  t.equal(
    assignments(stateWith(loadedKids), { waiting: 1 }),
    'kid2 gets 1',
    'connections in slots count first',
  )
  const suspectKids: KidSketch[] = [{ suspect: true, parked: 1 }, {}]
  t.equal(
    assignments(stateWith(suspectKids), { waiting: 1 }),
    'kid2 gets 1',
    'suspicion counts after parked connections',
  )
})

for (const state of ['pending', 'ordered', 'late', 'busy', 'leaving', 'killed'] as const) {
  test(`choosing kids: a kid that is ${state} is never chosen`, async (t) => {
    t.equal(assignments(stateWith([{ state, slots: 9 }, {}]), { waiting: 5 }), 'kid2 gets 1')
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
  t.equal(assignments(stateWith(threeIdle), { waiting: 1, minKids: 2 }), 'kid3 gets 1, kid2 gets 1')
  t.equal(
    assignments(stateWith(threeIdle), { waiting: 1, minKids: 8 }),
    'kid3 gets 1, kid2 gets 1, kid1 gets 1',
    'limited by the number of idle kids',
  )
})

test('choosing kids: while an order is late, no kid gets more than one connection', async (t) => {
  const lateKid: KidSketch = { state: 'late', slots: 8 }
  t.equal(
    assignments(stateWith([lateKid, { slots: 8 }, { slots: 8 }]), { waiting: 9 }),
    'kid3 gets 1, kid2 gets 1',
  )
})

test('choosing kids: no more kids are ordered than maxOrders allows', async (t) => {
  t.equal(assignments(stateWith(threeIdle), { waiting: 3, maxKids: 2 }), 'kid3 gets 1, kid2 gets 1')
  t.equal(assignments(stateWith(threeIdle), { waiting: 3, maxKids: 1 }), 'kid3 gets 1')
  t.equal(assignments(stateWith(threeIdle), { waiting: 3, maxKids: 0 }), '')
})

test('choosing kids: with maxOrders, no kid gets two connections while another is idle', async (t) => {
  const sketches: KidSketch[] = [{ slots: 4 }, { slots: 4 }, { slots: 4 }, { slots: 4 }]
  t.equal(assignments(stateWith(sketches), { waiting: 4, maxKids: 2 }), 'kid4 gets 1, kid3 gets 1')
  t.equal(assignments(stateWith(sketches), { waiting: 8, maxKids: 2 }), 'kid4 gets 2, kid3 gets 2')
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
