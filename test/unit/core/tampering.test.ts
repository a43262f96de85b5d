/** Tests listeners that a kid has tampered with: what is detected, and which kid is blamed. */

import t from 'tap'
import { detectTampering } from '../../../src/core/listeners/tampering.js'
import { describeOrders, effectTypes, ofType, Scenario } from './scenario.js'

const intactListener = { shut: 0, blocking: 0, backlog: 8, SO_LINGER: -1, TCP_DEFER_ACCEPT: 0 }

const customizedListener = { shut: 0, blocking: 1, backlog: 511, SO_LINGER: 0, TCP_DEFER_ACCEPT: 1 }

/**
 * Each case has: the changed properties, whether the kids take orders, and the expected findings.
 * The listener-guard tests make each single change to a real listener.
 */
const cases: [
  what: string,
  found: Partial<typeof intactListener>,
  commanded: boolean,
  done: string[],
][] = [
  ['an intact listener has no findings', {}, true, []],
  [
    'a listener that is shut down is not also reported for its backlog',
    { shut: 1, backlog: -22 },
    true,
    ['shut'],
  ],
  ['several changes are all reported', { blocking: 1, backlog: 0 }, true, ['blocking', 'backlog']],
  ['an unreadable backlog limit is not a change', { backlog: -95 }, true, []],
  ['a self-accepting server may change the socket options', customizedListener, false, []],
  [
    'a self-accepting server may not shut the listener down',
    { ...customizedListener, shut: 1 },
    false,
    ['shut'],
  ],
]

t.test('tampering: detects which properties of a listener were changed', async (t) => {
  for (const [title, found, takesOrders, done] of cases) {
    t.strictSame(
      detectTampering({ ...intactListener, ...found }, intactListener, takesOrders),
      done,
      title,
    )
  }
})

t.test(
  'tampering: a repaired listener is polled in the same turn, and an unrepaired one stays paused',
  async (t) => {
    for (const code of [undefined, 'EADDRINUSE']) {
      const scenario = Scenario.ready()
      scenario.arrive()
      scenario.dispatch({ type: 'turn', backlogLengths: [-22] })
      t.strictSame(scenario.turn(), [], 'the listener is backing off')
      const effects = scenario.dispatch({
        type: 'listenerTampered',
        listener: 0,
        done: ['shut'],
        code,
      })
      t.match(effects, [{ type: 'listenerTampered', done: ['shut'], code }])
      if (code === undefined) t.strictSame(describeOrders(scenario.turn()), ['2 x 1'])
      else t.strictSame(scenario.turn(), [])
      t.equal(scenario.counters.meddled, 1)
    }
  },
)

t.test('tampering: is not reported for a listener that the server has closed', async (t) => {
  const scenario = Scenario.ready()
  scenario.stop()
  scenario.turn()
  t.strictSame(
    scenario.dispatch({ type: 'listenerTampered', listener: 0, done: ['shut'], code: undefined }),
    [],
  )
  t.equal(scenario.counters.meddled, 0)
})

t.test('accept error EINVAL: the kid is not killed if the listener was shut down', async (t) => {
  const scenario = Scenario.ready()
  scenario.arriveAndTurn()
  t.strictSame(scenario.failOrder(2, 'EINVAL'), [])
  t.strictSame(ofType(scenario.dispatch({ type: 'turn', backlogLengths: [-22] }), 'kill'), [])
  scenario.advance(100)
  t.equal(scenario.kidState(2), 'idle')
})

t.test('accept error EINVAL: the kid is killed if the listener is intact', async (t) => {
  const scenario = Scenario.ready()
  scenario.arriveAndTurn()
  scenario.failOrder(2, 'EINVAL')
  const effects = scenario.turn()
  t.match(effects, [{ type: 'kill', kid: 2, reason: 'bad listener' }])
  t.strictSame(describeOrders(effects), ['1 x 1'], 'another kid gets the connection')
  t.strictSame(effectTypes(scenario.reap(2)), ['gone'])
})

t.test('accept error EINVAL: a kid that has died in the meantime is ignored', async (t) => {
  const scenario = Scenario.ready()
  scenario.arriveAndTurn()
  scenario.failOrder(2, 'EINVAL')
  scenario.reap(2)
  t.strictSame(ofType(scenario.turn(), 'kill'), [])
})
