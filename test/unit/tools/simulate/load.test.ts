/**
 * Tests the loads of `preforkd simulate`: flag parsing, random distributions and recorded loads.
 */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { seededRandom } from '../../../../src/tools/herd/statistics/random.js'
import {
  exp,
  exponential,
  ln,
  lognormal,
} from '../../../../src/tools/simulate/sizing/distributions.js'
import {
  parseRate,
  poissonLoad,
  readRecordedLoad,
  type SimulatedLoad,
} from '../../../../src/tools/simulate/sizing/load.js'
import {
  findSmallestPool,
  type PoolSizeVerdict,
  parseTarget,
} from '../../../../src/tools/simulate/sizing/search.js'
import {
  parseServiceModel,
  parseTime,
  withBlockingRequests,
} from '../../../../src/tools/simulate/sizing/service-time.js'

const arrivalsOf = (load: SimulatedLoad) => {
  const all = []
  for (
    let iterator = load.arrivals(), arrival = iterator.next();
    !arrival.done;
    arrival = iterator.next()
  )
    all.push(arrival.value)
  return all
}

t.test('simulate: ln and exp match Math.log and Math.exp', async (t) => {
  for (let x = 1e-10; x < 1e10; x *= 1.37) {
    t.ok(Math.abs(ln(x) - Math.log(x)) < 1e-14 * Math.max(1, Math.abs(Math.log(x))), `ln ${x}`)
  }
  for (let x = -20; x < 20; x += 0.37) t.ok(Math.abs(exp(x) / Math.exp(x) - 1) < 1e-14, `exp ${x}`)
})

t.test('simulate: distributions have the requested mean, median and p99', async (t) => {
  const random = seededRandom(1)
  const sortedDraws = (draw: (random: () => number) => number) =>
    Float64Array.from({ length: 100_000 }, () => draw(random)).sort()
  const lognormalDraws = sortedDraws(lognormal(20, 90))
  const exponentialDraws = sortedDraws(exponential(20))
  const mean = exponentialDraws.reduce((sum, time) => sum + time, 0) / exponentialDraws.length
  const isClose = (found = 0, expected = 0) => Math.abs(found / expected - 1) < 0.03
  t.ok(isClose(lognormalDraws[50_000], 20), `median ${lognormalDraws[50_000]}`)
  t.ok(isClose(lognormalDraws[99_000], 90), `p99 ${lognormalDraws[99_000]}`)
  t.ok(isClose(mean, 20), `mean ${mean}`)
  t.ok(isClose(exponentialDraws[50_000], 20 * Math.log(2)), `median ${exponentialDraws[50_000]}`)
})

t.test('simulate: parses --service and --block', async (t) => {
  const file = join(t.testdir(), 'times')
  writeFileSync(file, '5\n5.0\n')
  const phasesFor = (text: string) => parseServiceModel(text)(() => 0)
  t.strictSame(phasesFor('3ms cpu + 0.5s wait'), [
    { kind: 'compute', durationMs: 3 },
    { kind: 'wait', durationMs: 500 },
  ])
  t.strictSame(phasesFor(`fixed 200us block + ${file} wait`), [
    { kind: 'block', durationMs: 0.2 },
    { kind: 'wait', durationMs: 5 },
  ])
  t.strictSame(
    withBlockingRequests(parseServiceModel('1ms cpu'), '10%:50ms')(() => 0.05),
    [
      { kind: 'block', durationMs: 50 },
      { kind: 'compute', durationMs: 1 },
    ],
  )
  t.equal(withBlockingRequests(parseServiceModel('1ms cpu'), '10%:50ms')(() => 0.1).length, 1)
  t.strictSame(['1', '1ms', '1.5s', '2m', '-1ms', '1 ms', 'ms'].map(parseTime), [
    undefined,
    1,
    1_500,
    120_000,
    undefined,
    undefined,
    undefined,
  ])
  writeFileSync(file, '5\nx\n')
  for (const [text, pattern] of [
    ['3ms', /"3ms" does not end with cpu, wait or block$/],
    ['', /does not end with/],
    ['exp cpu', /exp in --service is neither a time with a unit nor a readable file: ENOENT/],
    ['lognormal 90ms 20ms cpu', /lognormal MEDIAN P99/],
    ['3ms 4ms cpu', /a time is 3ms, exp MEAN/],
    [`${file} cpu`, /must contain one number of milliseconds per line, not "x" on line 2$/],
  ] as const) {
    t.throws(() => parseServiceModel(text), { message: pattern }, text)
  }
  for (const text of ['10%', '10:50ms', '101%:50ms', '10%:50']) {
    t.throws(
      () => withBlockingRequests(parseServiceModel('1ms cpu'), text),
      /--block must be/,
      text,
    )
  }
})

t.test('simulate: arrivals have the requested rate and are reproducible', async (t) => {
  t.strictSame(['300/s', '60/m', '3600/h'].map(parseRate), [0.3, 0.001, 0.001])
  for (const text of ['300', '0/s', '/s', '3/d'])
    t.throws(() => parseRate(text), /--rate must be/, text)
  const cheapModel = parseServiceModel('exp 1ms cpu')
  const largeLoad = poissonLoad(0.3, cheapModel, 30_000, 1)
  t.ok(Math.abs((arrivalsOf(largeLoad).at(-1)?.offsetMs ?? 0) / largeLoad.durationMs - 1) < 0.02)
  const load = poissonLoad(0.3, cheapModel, 100, 1)
  const timesOf = (each: SimulatedLoad) => arrivalsOf(each).map(({ offsetMs }) => offsetMs)
  t.strictSame(arrivalsOf(load), arrivalsOf(load))
  t.notSame(timesOf(poissonLoad(0.3, cheapModel, 100, 2)), timesOf(load))
  const expensiveLoad = poissonLoad(0.3, parseServiceModel('exp 9ms cpu + exp 1ms wait'), 100, 1)
  t.strictSame(
    timesOf(expensiveLoad),
    timesOf(load),
    'arrival times do not depend on the service time',
  )
})

t.test('simulate: reads a recorded load, or rejects an invalid file', async (t) => {
  const file = join(t.testdir(), 'load')
  const readLoadText = (text: string) => {
    writeFileSync(file, text)
    return readRecordedLoad(file)
  }
  const load = readLoadText('preforkd-load 1\n1000.5 3 20\n1000 2 0\n')
  t.match(load, { count: 2, durationMs: 0.5 })
  t.strictSame(arrivalsOf(load), [
    { offsetMs: 0, handlerPhases: [{ kind: 'compute', durationMs: 2 }] },
    {
      offsetMs: 0.5,
      handlerPhases: [
        { kind: 'compute', durationMs: 3 },
        { kind: 'wait', durationMs: 20 },
      ],
    },
  ])
  t.throws(() => readLoadText('1 2 3\n'), /must begin with the line preforkd-load 1$/)
  t.throws(
    () => readLoadText('preforkd-load 2\n'),
    /it was written by a later release of preforkd$/,
  )
  t.throws(() => readLoadText('preforkd-load 1\n'), /has no requests$/)
  t.throws(() => readLoadText('preforkd-load 1\n1 2\n'), /^line 2 of .* must contain three numbers/)
  t.throws(() => readRecordedLoad(join(file, 'none')), /cannot be read: ENOTDIR/)
})

t.test('simulate: reads its files with any encoding, line ending and blank lines', async (t) => {
  const file = join(t.testdir(), 'data')
  const forms: Record<string, (text: string) => string | Buffer> = {
    'byte order mark': (text) => `\ufeff${text}`,
    'UTF-16 with CRLF': (text) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le'),
    CR: (text) => text.replaceAll('\n', '\r'),
    'blank lines': (text) => `\n${text.replaceAll('\n', ' \n\t\n')}`,
  }
  for (const [name, save] of Object.entries(forms)) {
    writeFileSync(file, save('preforkd-load 1\n0 3 20\n7 2 0\n'))
    t.match(readRecordedLoad(file), { count: 2, durationMs: 7 }, name)
    writeFileSync(file, save('5\n7\n'))
    t.equal(parseServiceModel(`${file} cpu`)(() => 0.5)[0]?.durationMs, 7, name)
  }
  writeFileSync(file, '\n5\n\nx\n')
  t.throws(() => parseServiceModel(`${file} cpu`), /"x" on line 4$/)
  writeFileSync(file, '\n')
  t.throws(() => parseServiceModel(`${file} cpu`), /in --service is empty$/)
})

t.test('simulate: finds the smallest pool in a logarithmic number of attempts', async (t) => {
  for (const expected of [1, 2, 3, 5, 17, 64, 200, 256]) {
    const triedSizes: number[] = []
    const smallestPool = await findSmallestPool(async (kids) => {
      triedSizes.push(kids)
      return kids >= expected ? 'enough' : 'too few'
    })
    t.equal(smallestPool, expected)
    t.ok(triedSizes.length <= 2 * Math.log2(expected) + 2, triedSizes.join(' '))
  }
  const searchWithVerdict = (verdict: PoolSizeVerdict) => findSmallestPool(async () => verdict)
  t.equal(await searchWithVerdict('too few'), undefined)
  t.equal(await searchWithVerdict('hopeless'), undefined)
})

t.test('simulate: --target checks a percentile of wait time or latency', async (t) => {
  const spreadTimes = (max: number) => Float64Array.from({ length: 100 }, (_, i) => (i * max) / 100)
  const findings = { waitTimesMs: spreadTimes(10), latenciesMs: spreadTimes(100), unservedCount: 0 }
  const otherFields = { arrivedCount: 100, slotUtilization: 0, cpuUtilization: 0, samples: [] }
  const meetsTarget = (text: string, unservedCount = 0) =>
    parseTarget(text)({ ...otherFields, ...findings, unservedCount })
  t.ok(meetsTarget('p99 wait < 10ms'))
  t.notOk(meetsTarget('p99 wait < 9ms'))
  t.ok(meetsTarget('p50 latency<51ms'))
  t.notOk(meetsTarget('p50 latency < 50ms'))
  t.notOk(meetsTarget('p99 wait < 10ms', 1), 'the target is missed if any request was not served')
  for (const text of ['p99 < 1ms', 'wait < 1ms', 'p99 wait < 1', 'p100 wait < 1ms']) {
    t.throws(() => parseTarget(text), /--target must look like/, text)
  }
})
