/**
 * Tests servers that call accept() themselves. Their kids start one after another, count as ready
 * after a delay, and never get an order to accept.
 */

import t from 'tap'
import { staticPool } from '../../support/harness/core-settings.js'
import { effectTypes, ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

/** The settings for a fixed pool of `count` such servers. */
const serverSettings = (count: number) => {
  return { startKids: count, maxKids: count, ...staticPool(count), takesOrders: false }
}

const serverPool = (count: number, changes = {}) =>
  new Scenario({ ...serverSettings(count), ...changes })

t.test('self-accepting server: the listener is not watched, and no kid is ordered', async (t) => {
  const scenario = serverPool(2)
  const effects = [...scenario.turn(), ...scenario.turn(), ...scenario.advance(5_000)]
  scenario.backlogs[0] = 5
  effects.push(...scenario.advance(5_000))
  t.strictSame([...new Set(effectTypes(effects))], ['spawn', 'up'])
  t.strictSame(scenario.states(), ['idle', 'idle'])
})

t.test(
  'self-accepting server: warmupDelay separates any two starts, also after a death',
  async (t) => {
    const scenario = serverPool(3, { minSpawnIntervalMs: 400 })
    const spawned: number[] = []
    const recordSpawn = () => {
      if (ofType(scenario.turn(), 'spawn').length > 0) spawned.push(scenario.now)
    }
    for (let i = 0; i < 300; i++, scenario.now += 10) recordSpawn()
    t.strictSame(
      spawned.map((at) => at - (spawned[0] ?? 0)),
      [0, 400, 800],
    )
    scenario.reap(1)
    t.match(ofType(scenario.turn(), 'spawn'), [{ kid: 4 }], 'long after the last start')
    scenario.reap(2)
    t.strictSame(ofType(scenario.turn(), 'spawn'), [])
    t.match(ofType(scenario.advance(400), 'spawn'), [{ kid: 5 }])
  },
)

t.test(
  'self-accepting server: a stop drains all kids immediately, whatever is in the backlog',
  async (t) => {
    const scenario = serverPool(2)
    scenario.turn()
    scenario.turn()
    scenario.advance(2_000)
    scenario.backlogs[0] = 7
    scenario.stop()
    t.strictSame(effectTypes(scenario.turn()), ['leave', 'leave', 'closeListener'])
    scenario.reap(1)
    t.match(ofType(scenario.reap(2), 'stopped').length, 1)
  },
)

t.test(
  'self-accepting server: a reload drains each old kid once a new one counts as up',
  async (t) => {
    const scenario = serverPool(2)
    scenario.turn()
    scenario.turn()
    scenario.advance(2_000)
    scenario.dispatch({ type: 'reload', settings: { ...scenario.state.settings, reloadStep: 2 } })
    t.strictSame(ofType([...scenario.turn(), ...scenario.turn()], 'spawn').length, 2)
    t.strictSame(ofType(scenario.advance(900), 'leave'), [])
    t.strictSame(
      ofType(scenario.advance(200), 'leave').map(({ kid }) => kid),
      [1, 2],
    )
  },
)

testScripts({
  'self-accepting server: counts as up after running for a second': [
    serverSettings(1),
    'startWithoutKids; turn: spawn kid1; runFor 999ms; runFor 1ms: up kid1; kidStates: idle',
  ],
  'self-accepting server: one that dies immediately counts as a failed start': [
    serverSettings(1),
    `
      startWithoutKids; turn: spawn kid1; kid1 dies: gone kid1;
      turn: close listener0, serverStopped`,
  ],
})
