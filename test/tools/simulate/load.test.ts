/**
 * Tests the loads of `preforkd simulate`: flag parsing, random distributions and recorded loads.
 */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { randomFrom } from '../../../src/tools/herd/statistics/random.js'
import { exp, exponential, ln, lognormal } from '../../../src/tools/simulate/sizing/draws.js'
import { atRate, type Load, rateOf, recordedIn } from '../../../src/tools/simulate/sizing/load.js'
import { smallest, targetOf, type Verdict } from '../../../src/tools/simulate/sizing/search.js'
import { timeOf, withBlocks, workOf } from '../../../src/tools/simulate/sizing/work.js'

const visitsOf = (load: Load) => {
  const all = []
  for (let next = load.visits(), one = next.next(); !one.done; one = next.next())
    all.push(one.value)
  return all
}

t.test('simulate: ln and exp match Math.log and Math.exp', async (t) => {
  for (let x = 1e-10; x < 1e10; x *= 1.37) {
    t.ok(Math.abs(ln(x) - Math.log(x)) < 1e-14 * Math.max(1, Math.abs(Math.log(x))), `ln ${x}`)
  }
  for (let x = -20; x < 20; x += 0.37) t.ok(Math.abs(exp(x) / Math.exp(x) - 1) < 1e-14, `exp ${x}`)
})

t.test('simulate: distributions have the requested mean, median and p99', async (t) => {
  const random = randomFrom(1)
  const sorted = (draw: (random: () => number) => number) =>
    Float64Array.from({ length: 100_000 }, () => draw(random)).sort()
  const log = sorted(lognormal(20, 90))
  const even = sorted(exponential(20))
  const mean = even.reduce((sum, time) => sum + time, 0) / even.length
  const near = (found = 0, right = 0) => Math.abs(found / right - 1) < 0.03
  t.ok(near(log[50_000], 20), `median ${log[50_000]}`)
  t.ok(near(log[99_000], 90), `p99 ${log[99_000]}`)
  t.ok(near(mean, 20), `mean ${mean}`)
  t.ok(near(even[50_000], 20 * Math.log(2)), `median ${even[50_000]}`)
})

t.test('simulate: parses --service and --block', async (t) => {
  const file = join(t.testdir(), 'times')
  writeFileSync(file, '5\n5.0\n')
  const of = (text: string) => workOf(text)(() => 0)
  t.strictSame(of('3ms cpu + 0.5s wait'), [
    { does: 'compute', lasts: 3 },
    { does: 'wait', lasts: 500 },
  ])
  t.strictSame(of(`fixed 200us block + ${file} wait`), [
    { does: 'block', lasts: 0.2 },
    { does: 'wait', lasts: 5 },
  ])
  t.strictSame(
    withBlocks(workOf('1ms cpu'), '10%:50ms')(() => 0.05),
    [
      { does: 'block', lasts: 50 },
      { does: 'compute', lasts: 1 },
    ],
  )
  t.equal(withBlocks(workOf('1ms cpu'), '10%:50ms')(() => 0.1).length, 1)
  t.strictSame(['1', '1ms', '1.5s', '2m', '-1ms', '1 ms', 'ms'].map(timeOf), [
    ...[undefined, 1, 1_500, 120_000, undefined, undefined, undefined],
  ])
  writeFileSync(file, '5\nx\n')
  for (const [text, sentence] of [
    ['3ms', /"3ms" does not end with cpu, wait or block$/],
    ['', /does not end with/],
    ['exp cpu', /exp in --service is neither a time with a unit nor a readable file: ENOENT/],
    ['lognormal 90ms 20ms cpu', /lognormal MEDIAN P99/],
    ['3ms 4ms cpu', /a time is 3ms, exp MEAN/],
    [`${file} cpu`, /must contain one number of milliseconds per line, not "x" on line 2$/],
  ] as const) {
    t.throws(() => workOf(text), { message: sentence }, text)
  }
  for (const text of ['10%', '10:50ms', '101%:50ms', '10%:50']) {
    t.throws(() => withBlocks(workOf('1ms cpu'), text), /--block must be/, text)
  }
})

t.test('simulate: arrivals have the requested rate and are reproducible', async (t) => {
  t.strictSame(['300/s', '60/m', '3600/h'].map(rateOf), [0.3, 0.001, 0.001])
  for (const text of ['300', '0/s', '/s', '3/d'])
    t.throws(() => rateOf(text), /--rate must be/, text)
  const cheap = workOf('exp 1ms cpu')
  const many = atRate(0.3, cheap, 30_000, 1)
  t.ok(Math.abs((visitsOf(many).at(-1)?.at ?? 0) / many.lasts - 1) < 0.02)
  const load = atRate(0.3, cheap, 100, 1)
  const timesOf = (each: Load) => visitsOf(each).map(({ at }) => at)
  t.strictSame(visitsOf(load), visitsOf(load))
  t.notSame(timesOf(atRate(0.3, cheap, 100, 2)), timesOf(load))
  const dear = atRate(0.3, workOf('exp 9ms cpu + exp 1ms wait'), 100, 1)
  t.strictSame(timesOf(dear), timesOf(load), 'arrival times do not depend on the service time')
})

t.test('simulate: reads a recorded load, or rejects an invalid file', async (t) => {
  const file = join(t.testdir(), 'load')
  const read = (text: string) => {
    writeFileSync(file, text)
    return recordedIn(file)
  }
  const load = read('preforkd-load 1\n1000.5 3 20\n1000 2 0\n')
  t.match(load, { count: 2, lasts: 0.5 })
  t.strictSame(visitsOf(load), [
    { at: 0, parts: [{ does: 'compute', lasts: 2 }] },
    {
      at: 0.5,
      parts: [
        { does: 'compute', lasts: 3 },
        { does: 'wait', lasts: 20 },
      ],
    },
  ])
  t.throws(() => read('1 2 3\n'), /must begin with the line preforkd-load 1$/)
  t.throws(() => read('preforkd-load 2\n'), /it was written by a later release of preforkd$/)
  t.throws(() => read('preforkd-load 1\n'), /has no requests$/)
  t.throws(() => read('preforkd-load 1\n1 2\n'), /^line 2 of .* must contain three numbers/)
  t.throws(() => recordedIn(join(file, 'none')), /cannot be read: ENOTDIR/)
})

t.test('simulate: finds the smallest pool in a logarithmic number of attempts', async (t) => {
  for (const right of [1, 2, 3, 5, 17, 64, 200, 256]) {
    const tried: number[] = []
    const found = await smallest(async (kids) => {
      tried.push(kids)
      return kids >= right ? 'enough' : 'too few'
    })
    t.equal(found, right)
    t.ok(tried.length <= 2 * Math.log2(right) + 2, tried.join(' '))
  }
  const always = (verdict: Verdict) => smallest(async () => verdict)
  t.equal(await always('too few'), undefined)
  t.equal(await always('hopeless'), undefined)
})

t.test('simulate: --target checks a percentile of wait time or latency', async (t) => {
  const times = (most: number) => Float64Array.from({ length: 100 }, (_, i) => (i * most) / 100)
  const findings = { waits: times(10), latencies: times(100), unserved: 0 }
  const rest = { came: 100, slots: 0, cores: 0, samples: [] }
  const isKept = (text: string, unserved = 0) => targetOf(text)({ ...rest, ...findings, unserved })
  t.ok(isKept('p99 wait < 10ms'))
  t.notOk(isKept('p99 wait < 9ms'))
  t.ok(isKept('p50 latency<51ms'))
  t.notOk(isKept('p50 latency < 50ms'))
  t.notOk(isKept('p99 wait < 10ms', 1), 'the target is missed if any request was not served')
  for (const text of ['p99 < 1ms', 'wait < 1ms', 'p99 wait < 1', 'p100 wait < 1ms']) {
    t.throws(() => targetOf(text), /--target must look like/, text)
  }
})
