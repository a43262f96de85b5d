/** The per-minute samples: each keeps its minute's peaks, and at most a day is retained. */

import { test } from 'tap'
import { SampleHistory, type StatusSample } from '../../../../src/features/admin/report/samples.js'

const states = { pending: 0, idle: 1, ordered: 0, late: 0, busy: 0, leaving: 0, killed: 0 }

function sampleAt(second: number): StatusSample {
  return {
    at: 1_000 * second,
    accepted: 3 * second,
    done: 0,
    shed: 0,
    lost: 0,
    states,
    gaveUp: 0,
    held: second % 7,
    waiting: second % 60 === 30 ? 99 : 0,
    rss: 1,
    kidsRss: 1,
    load: 0,
    kidsLoad: second % 2,
    missed: 0,
    requests: undefined,
  }
}

test('SampleHistory: sixty seconds aggregate into one minute sample', async (t) => {
  const samples = new SampleHistory()
  const figures = { total: 1, perSecond: 1, p50: 1, p99: 1, errors5xx: 0, shareOf5xx: 0 }
  const requestedWindows: number[] = []
  for (let second = 1; second <= 119; second++) {
    samples.add(sampleAt(second), (seconds) => {
      requestedWindows.push(seconds)
      return figures
    })
  }
  const [minute, ...others] = samples.samplesSince(0, 'minute')
  t.strictSame([others, requestedWindows], [[], [60]])
  t.match(minute, { at: 60_000, accepted: 180, held: 6, waiting: 99, kidsLoad: 0.5 })
  t.equal(minute?.requests, figures)
  t.strictSame(minute?.peaks, {
    connectionsPerSecond: 3,
    waiting: 99,
    held: 6,
    kidsLoad: 1,
    missed: 0,
  })
  t.strictSame(samples.samplesSince(60_000, 'minute'), [])
})

test('SampleHistory: keeps at most one day of per-minute samples', async (t) => {
  const samples = new SampleHistory()
  for (let second = 1; second <= 60 * 1_500; second++) {
    samples.add(sampleAt(second), () => undefined)
  }
  t.equal(samples.samplesSince(0, 'minute').length, 1_440)
  t.equal(samples.samplesSince(0, 'minute').at(-1)?.at, 90_000_000)
})

test('SampleHistory: rates cover the requested window, and peaks outlive the 10 minutes of samples', async (t) => {
  const samples = new SampleHistory()
  const add = (second: number, changes: Partial<StatusSample>) =>
    samples.add({ ...sampleAt(second), ...changes }, () => undefined)
  t.equal(samples.ratesPerSecond(1).accepted, 0)
  add(1, { waiting: 500, states: { ...states, busy: 2, leaving: 1 } })
  t.equal(samples.ratesPerSecond(1).accepted, 0)
  add(2, { accepted: 13 })
  t.equal(samples.ratesPerSecond(60).accepted, 10, 'since startup')
  for (let second = 3; second <= 601; second++) add(second, { shed: second === 601 ? 5 : 0 })
  t.strictSame([samples.ratesPerSecond(1).shed, samples.ratesPerSecond(10).shed], [5, 0.5])
  t.strictSame(
    [samples.samplesSince(0, null).length, samples.peakValues],
    [600, { waiting: 500, active: 3 }],
  )
})
