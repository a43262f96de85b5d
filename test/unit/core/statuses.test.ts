/** Tests every status line in every kid state: which are allowed, and which kill the kid. */

import { test } from 'tap'
import { effectTypes, ofType, Scenario } from './scenario.js'

/**
 * A scenario for each state of kid 1. Where possible, it holds connections of order 1 and has order
 * 2 open.
 */
const scenarioByKidState: Record<string, () => Scenario> = {
  pending: () => {
    const scenario = new Scenario()
    scenario.turn()
    return scenario
  },
  idle: () => withTwoConnections(),
  ordered: () => withOpenOrder(),
  late: () => {
    const scenario = withOpenOrder()
    scenario.advance(5)
    return scenario
  },
  busy: () => {
    const scenario = withTwoConnections()
    scenario.arriveAndTurn()
    scenario.answerOrder(1, 1)
    return scenario
  },
  leaving: () => {
    const scenario = withOpenOrder()
    scenario.stop()
    scenario.state.shutdown.stopBy = scenario.now
    scenario.turn()
    return scenario
  },
  killed: () => {
    const scenario = withOpenOrder()
    scenario.receiveLine(1, 'nonsense')
    return scenario
  },
}

/** One kid with three slots that holds two connections of order 1. */
function withTwoConnections(): Scenario {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1, slots: 3 })
  scenario.arriveAndTurn(2)
  scenario.answerOrder(1, 2)
  scenario.turn()
  return scenario
}

/** The same, with order 2 open for one more connection. */
function withOpenOrder(): Scenario {
  const scenario = withTwoConnections()
  scenario.arriveAndTurn()
  return scenario
}

/*
 * The result of each line in each state: the kid's next state, or `!` if the line kills it. In the
 * `leaving` scenario the listeners are closed, so EBADF is not the kid's fault there.
 */
const statusByStateGrid = `
                      pending  idle  ordered  late  busy  leaving
idle 3                idle     !     !        !     !     !
accepted 2 0          !        !     idle     idle  !     leaving
accepted 2 1          !        !     busy     busy  !     leaving
accepted 2 2          !        !     !        !     !     !
accepted 1 1          !        !     !        !     !     !
accepted 3 1          !        !     !        !     !     !
failed 2 0 EAGAIN     !        !     idle     idle  !     leaving
failed 2 0 EMFILE     !        !     leaving  leaving  !  leaving
failed 2 0 ENFILE     !        !     idle     idle  !     leaving
failed 2 1 ENFILE     !        !     busy     busy  !     leaving
failed 2 0 EBADF      !        !     !        !     !     leaving
failed 2 0 EINVAL     !        !     idle     idle  !     leaving
failed 2 2 ENFILE     !        !     !        !     !     !
failed 3 0 ENFILE     !        !     !        !     !     !
done 1 1              !        idle  ordered  late  idle  leaving
done 1 2              !        idle  ordered  late  idle  leaving
done 1 3              !        !     !        !     !     !
done 2 1              !        !     !        !     idle  !
done 9 1              !        !     !        !     !     !
cut 1 1               !        idle  ordered  late  idle  leaving
skip 1 3              !        !     !        !     !     !
park 1 1              !        idle  ordered  late  idle  leaving
park 1 3              !        !     !        !     !     !
park 9 1              !        !     !        !     !     !
resume 1 1            !        !     !        !     !     !
waiting 0             !        idle  ordered  late  busy  leaving
waiting 1             !        !     !        !     !     !
done 0 1              !        !     !        !     !     !
cut 0 1               !        !     !        !     !     !
detach 1 1            !        idle  ordered  late  idle  leaving
detach 1 2            !        idle  ordered  late  idle  leaving
detach 1 3            !        !     !        !     !     !
detach 3 1            !        !     !        !     !     !
ended 1               !        !     !        !     !     !
detached 1 x          !        !     !        !     !     !
reported 0            !        !     !        !     !     !
label 1 x             !        idle  ordered  late  busy  leaving
label 2 x             !        !     !        !     busy  !
leaving tired         !        leaving  leaving  leaving  leaving  leaving
shutdown graceful     !        idle  ordered  late  busy  leaving
shutdown now          !        idle  ordered  late  busy  leaving
accepted 2            !        !     !        !     !     !
accepted -2 1         !        !     !        !     !     !
accepted +2 1         !        !     !        !     !     !
accepted 02 1         !        !     !        !     !     !
accepted 2.0 1        !        !     !        !     !     !
accepted NaN 1        !        !     !        !     !     !
accepted 2 -1         !        !     !        !     !     !
accepted 2 65536      !        !     !        !     !     !
done 1 0              !        !     !        !     !     !
hello                 !        !     !        !     !     !
`
const [head = '', ...rows] = statusByStateGrid.trimEnd().split('\n').slice(1)
const columns = head.trim().split(/\s+/)
for (const row of rows) {
  const line = row.slice(0, 22).trim()
  const cells = row.slice(22).trim().split(/\s+/)
  test(`status "${line}": has the expected result in every kid state`, async (t) => {
    for (const [column, state] of columns.entries()) {
      const expected = cells[column]
      const scenario = scenarioByKidState[state]?.()
      if (scenario === undefined || expected === undefined)
        throw new Error(`no ${state} for ${line}`)
      t.equal(scenario.kidState(1), state, 'the scenario starts in the right state')
      const effects = scenario.receiveLine(1, line)
      t.equal(
        scenario.kidState(1),
        expected === '!' ? 'killed' : expected,
        `of a kid that is ${state}`,
      )
      const reason = line.endsWith('EBADF') && scenario.kid(1).order === undefined
      if (expected === '!' && !reason) t.equal(ofType(effects, 'kill')[0]?.reason, 'protocol')
    }
    const scenario = scenarioByKidState.killed?.()
    t.strictSame(scenario?.receiveLine(1, line), [], 'the lines of a killed kid are ignored')
  })
}

const violationCases: [string, string, string][] = [
  ['pending', 'done 1 1', 'sent done before idle'],
  ['idle', 'idle 3', 'sent idle twice'],
  ['idle', 'accepted 2 1', 'answered order 2, but no order is open'],
  ['ordered', 'accepted 1 1', 'answered order 1 instead of 2'],
  ['ordered', 'accepted 2 5', 'reported 5 accepted, but the order was for 1'],
  ['ordered', 'done 2 1', 'reported done for order 2, but holds no connection from it'],
  ['idle', 'done 1 3', 'reported 3 done for order 1, but holds only 2'],
  ['idle', 'label 7 x', 'sent a label for order 7, but holds no connection from it'],
  ['idle', 'hello', '"hello" is not a valid protocol line'],
]
for (const [state, line, detail] of violationCases) {
  test(`status "${line}": a kid that is ${state} is killed with the message: ${detail}`, async (t) => {
    const effects = scenarioByKidState[state]?.().receiveLine(1, line) ?? []
    t.strictSame(effects, [{ type: 'kill', kid: 1, reason: 'protocol', detail }])
  })
}

// As a double, the third number is indistinguishable from the second.
for (const seq of ['9007199254740991', '9007199254740992', '9007199254740993', '2e0', '0x2']) {
  for (const [state, setup] of Object.entries(scenarioByKidState)) {
    if (state === 'killed') continue
    test(`status \`accepted\`: an answer to the wrong order ${seq} kills a kid that is ${state}`, async (t) => {
      const scenario = setup()
      t.match(scenario.receiveLine(1, `accepted ${seq} 0`), [{ type: 'kill', reason: 'protocol' }])
      t.match(scenario.counters, { kills: { protocol: 1 } })
    })
  }
}

test('status `leaving`: is allowed only once', async (t) => {
  const scenario = withTwoConnections()
  t.strictSame(scenario.receiveLine(1, 'leaving tired'), [
    { type: 'leaving', kid: 1, reason: 'tired' },
  ])
  t.match(scenario.receiveLine(1, 'leaving tired'), [
    { type: 'kill', detail: 'sent leaving twice' },
  ])
})

test('status `leaving`: is allowed after the kid was sent `leave`', async (t) => {
  const scenario = scenarioByKidState.leaving?.()
  t.strictSame(effectTypes(scenario?.receiveLine(1, 'leaving tired') ?? []), ['leaving'])
})

test('status `idle`: is allowed from a starting kid that was sent `leave`, which keeps draining', async (t) => {
  const scenario = new Scenario()
  scenario.turn()
  scenario.stop()
  scenario.turn()
  t.equal(scenario.kidState(1), 'leaving')
  t.strictSame(effectTypes(scenario.receiveLine(1, 'idle 3')), ['up'])
  t.equal(scenario.kidState(1), 'leaving')
})

test('status `label`: is stored with its connections, and reported when they are lost', async (t) => {
  const scenario = withTwoConnections()
  scenario.receiveLine(1, 'label 1 GET /slow')
  t.match(scenario.reap(1), [
    { type: 'lost', lost: 2, unanswered: 0, label: 'GET /slow' },
    { type: 'gone' },
  ])
})

test('status `shutdown`: is passed on, and the core itself keeps running', async (t) => {
  const scenario = withTwoConnections()
  t.strictSame(scenario.receiveLine(1, 'shutdown graceful'), [
    { type: 'shutdownAsked', kid: 1, graceful: true },
  ])
  t.strictSame(scenario.receiveLine(1, 'shutdown now'), [
    { type: 'shutdownAsked', kid: 1, graceful: false },
  ])
  t.equal(scenario.state.phase, 'running')
})
