/** Tests the arrivals and the statistics of the overload benchmark. */

import { test } from 'tap'
import { generateArrivals, type Outcome } from './arrivals.js'
import { evaluateSpike } from './spike.js'

const spike = { capacity: 2.5, seconds: 7, settleSeconds: 5, recoverySeconds: 3 }
const failed = (dueAt: number): Outcome => ({
  request: 'GET /',
  dueAt,
  sentAt: dueAt,
  servedAt: undefined,
  response: '',
})
const served = (dueAt: number, ms: number): Outcome => ({ ...failed(dueAt), servedAt: dueAt + ms })

void test('overload bench: the arrivals of each phase match its rate', async (t) => {
  const phases = [
    { perSecond: 5, seconds: 7 },
    { perSecond: 1.25, seconds: 3 },
  ]
  const arrivals = generateArrivals(phases, () => 0.5)
  const inSpike = arrivals.filter(({ dueAt }) => dueAt < 7_000).length
  t.strictSame([inSpike, arrivals.length - inSpike], [35, 3])
})

void test('overload bench: goodput counts responses from 5 s on until the end of the spike', async (t) => {
  const outcomes = [
    served(4_000, 900),
    served(4_900, 200),
    served(6_000, 50),
    served(6_100, 70),
    served(6_900, 200),
    failed(6_000),
  ]
  t.strictSame(evaluateSpike(spike, outcomes), { goodput: 0.6, p50Ms: 70, recoveryMs: 0 })
})

void test('overload bench: a server has recovered only if its last second has no failure', async (t) => {
  const recoveryAfter = (at: number) =>
    evaluateSpike(spike, [failed(at), served(9_900, 9)]).recoveryMs
  t.strictSame([7_400, 9_000, 9_001].map(recoveryAfter), [400, 2_000, null])
})
