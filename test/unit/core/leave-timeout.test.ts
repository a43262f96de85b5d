/** Tests `leaveTimeout` for replaced kids, and how a stop or a memory shortage shortens it. */

import t from 'tap'
import type { CoreSettings } from '../../../src/core/settings.js'
import { ofType, Scenario } from './scenario.js'

/** Two kids, one of which has an endless connection. `leaveTimeout` is ten times `stopTimeout`. */
function withEndlessConnection(changes: Partial<CoreSettings> = {}): Scenario {
  const poolSizes = { startKids: 2, maxKids: 2, minKids: 2, reloadStep: 2 }
  const scenario = Scenario.ready({
    ...poolSizes,
    stopTimeout: 30_000,
    leaveTimeout: 300_000,
    ...changes,
  })
  scenario.arriveAndTurn()
  scenario.answerOrder(scenario.kidsInState('ordered')[0] ?? 0, 1)
  return scenario
}

/** Replaces all kids. Returns the draining kids that still have a connection. */
function reload(scenario: Scenario): number[] {
  scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
  scenario.runTurns()
  for (const kid of scenario.kidsInState('pending')) scenario.receiveLine(kid, 'idle 1')
  for (const kid of scenario.kidsInState('leaving'))
    if (scenario.kid(kid).held === 0) scenario.reap(kid)
  return scenario.kidsInState('leaving')
}

/** Advances time, and returns each killed kid with the elapsed milliseconds. */
function killedWithin(scenario: Scenario, milliseconds: number): number[][] {
  const startedAt = scenario.now
  const killedKids: number[][] = []
  while (scenario.now < startedAt + milliseconds) {
    const effects = scenario.advance(1_000)
    killedKids.push(...ofType(effects, 'kill').map(({ kid }) => [kid, scenario.now - startedAt]))
  }
  return killedKids
}

t.test('leaveTimeout: a replaced kid is killed only after it expires', async (t) => {
  const scenario = withEndlessConnection()
  const [old = 0] = reload(scenario)
  t.same(killedWithin(scenario, 299_000), [])
  t.same(killedWithin(scenario, 2_000), [[old, 1_000]])
})

t.test('leaveTimeout: a stop shortens it to the full stopTimeout', async (t) => {
  const scenario = withEndlessConnection()
  const [old = 0] = reload(scenario)
  scenario.advance(60_000)
  scenario.arriveAndTurn()
  const [serving = 0] = scenario.kidsInState('ordered')
  scenario.answerOrder(serving, 1)
  scenario.stop()
  t.same(killedWithin(scenario, 29_000), [])
  const killedKids = killedWithin(scenario, 2_000).map(([kid]) => kid)
  t.same([killedKids.includes(old), killedKids.includes(serving)], [true, true])
})

t.test('leaveTimeout: a stop after a handover shortens it too', async (t) => {
  const scenario = withEndlessConnection()
  scenario.dispatch({ type: 'handOver' })
  t.same(killedWithin(scenario, 60_000), [])
  scenario.stop()
  t.equal(killedWithin(scenario, 31_000).length, 2)
})

t.test(
  'leaveTimeout: if memory is short, the oldest draining kid quits first, but not before stopTimeout',
  async (t) => {
    const scenario = withEndlessConnection()
    const [first = 0] = reload(scenario)
    scenario.arriveAndTurn()
    scenario.answerOrder(scenario.kidsInState('ordered')[0] ?? 0, 1)
    scenario.advance(10_000)
    const [, second = 0] = reload(scenario)
    const quitsOnMemoryShortage = () =>
      ofType(scenario.dispatch({ type: 'noMemoryForKid' }), 'quit').map(({ kid }) => kid)
    t.same(quitsOnMemoryShortage(), [])
    scenario.advance(20_000)
    t.same(quitsOnMemoryShortage(), [first])
    t.same(quitsOnMemoryShortage(), [], 'one at a time')
    scenario.reap(first)
    t.same(quitsOnMemoryShortage(), [])
    scenario.advance(10_000)
    t.same(quitsOnMemoryShortage(), [second])
  },
)

/** An app's kid that has drained for `stopTimeout`. */
function withDrainingApp(): { scenario: Scenario; old: number } {
  const scenario = withEndlessConnection({ mayHavePendingWork: true })
  const [old = 0] = reload(scenario)
  scenario.advance(30_000)
  return { scenario, old }
}

t.test(
  "leaveTimeout: if memory is short, an app's kid gets 5 s, and no queue extends that",
  async (t) => {
    const { scenario, old } = withDrainingApp()
    const exhaustMemory = () =>
      scenario.dispatch({ type: 'noMemoryForKid' }).map(({ type }) => type)
    t.strictSame(exhaustMemory(), ['leaving'])
    for (const line of ['queued 1', 'queued 0']) scenario.receiveLine(old, line)
    t.same(killedWithin(scenario, 4_000), [])
    t.strictSame(exhaustMemory(), [], 'it is reported once')
    t.match(ofType(scenario.advance(1_000), 'kill'), [{ kid: old, detail: /\(memory is short\)$/ }])
  },
)

t.test("leaveTimeout: if memory is short, an app's kid with a queue quits", async (t) => {
  const { scenario, old } = withDrainingApp()
  scenario.receiveLine(old, 'queued 1')
  t.match(ofType(scenario.dispatch({ type: 'noMemoryForKid' }), 'quit'), [{ kid: old }])
})
