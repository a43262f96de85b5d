/** Tests the verdict on a new release, and the statistical test behind it. */

import { test } from 'tap'
import {
  fisherExact,
  judgeRelease,
  type ReleaseStats,
  type VerdictInput,
} from '../../src/core/rollout/verdict.js'
import { seededRandom } from '../../src/tools/herd/statistics/random.js'
import fc from '../fast-check.js'

function binomialCoefficient(n: number, k: number): bigint {
  let result = 1n
  for (let i = 1; i <= k; i++) result = (result * BigInt(n - k + i)) / BigInt(i)
  return result
}

test('fisherExact: agrees with the tail sum in exact integers', async (t) => {
  const trials = fc
    .integer({ min: 1, max: 120 })
    .chain((total) => fc.record({ total: fc.constant(total), failed: fc.nat(total) }))
  const property = fc.property(trials, trials, (a, b) => {
    const pValue = fisherExact(a, b)
    if (a.failed / a.total <= b.failed / b.total) return pValue === 1
    const totalFailed = a.failed + b.failed
    let tail = 0n
    for (let k = a.failed; k <= Math.min(a.total, totalFailed); k++) {
      tail += binomialCoefficient(a.total, k) * binomialCoefficient(b.total, totalFailed - k)
    }
    const exactPValue = Number(tail) / Number(binomialCoefficient(a.total + b.total, totalFailed))
    return Math.abs(pValue / exactPValue - 1) < 1e-7
  })
  t.doesNotThrow(() => fc.assert(property))
})

test('fisherExact: gives a probability for empty and for huge samples', async (t) => {
  t.equal(fisherExact({ failed: 10, total: 10 }, { failed: 0, total: 0 }), 1)
  t.equal(fisherExact({ failed: 2e6, total: 1e9 }, { failed: 1e6, total: 1e9 }), 0)
  const pValue = fisherExact({ failed: 1e6 + 1, total: 1e9 }, { failed: 1e6, total: 1e9 })
  t.ok(pValue > 0.49 && pValue < 0.51, `${pValue}`)
})

const stats = (
  status500: number,
  requests: number,
  overrides: Partial<ReleaseStats> = {},
): ReleaseStats => ({
  requests,
  status500,
  errors: status500,
  crashes: 0,
  ...overrides,
})

function verdictInput(
  fresh: ReleaseStats,
  old: ReleaseStats,
  overrides: Partial<VerdictInput> = {},
): VerdictInput {
  const { ageMs = 100 } = overrides
  const attempt = { ageMs, goodResponses: fresh.requests - fresh.status500 }
  return { fresh, old, durationMs: 0, ageMs, attempt, isQuiet: false, ...overrides }
}

test('judgeRelease: thresholds', async (t) => {
  const longTrial = { durationMs: 600_000, ageMs: 60_000 }
  const crashed = { attempt: undefined }
  const table: [string, ReleaseStats, ReleaseStats, Partial<VerdictInput>, string][] = [
    ['19 good responses', stats(0, 19), stats(0, 19), {}, 'wait'],
    ['20 good responses', stats(0, 20), stats(0, 19), {}, 'pass'],
    ['3 s without a response', stats(0, 0), stats(0, 9), { ageMs: 3_000 }, 'pass'],
    ['no more traffic', stats(0, 0), stats(0, 0), { isQuiet: true }, 'pass'],
    ['10 of 10 against 0 of 7', stats(10, 10), stats(0, 7), {}, 'status500'],
    ['10 of 10 against 0 of 6', stats(10, 10), stats(0, 6), {}, 'wait'],
    ['9 of 9 after 3 s', stats(9, 9), stats(0, 500), { ageMs: 3_000 }, 'pass'],
    ['exactly half are 500', stats(30, 60), stats(0, 500), {}, 'pass'],
    ['most are 500, despite many good responses', stats(300, 500), stats(0, 500), {}, 'status500'],
    ['as bad as the old release', stats(90, 90), stats(90, 90), { ageMs: 3_000 }, 'pass'],
    ['502 in the default check', stats(0, 20, { errors: 20 }), stats(0, 20), {}, 'pass'],
    ['one crash', stats(0, 0, { crashes: 1 }), stats(0, 9), { ...crashed, ageMs: 9_000 }, 'wait'],
    ['two crashes', stats(0, 0, { crashes: 2 }), stats(0, 0), crashed, 'crashes'],
    [
      'both releases crash',
      stats(0, 9, { crashes: 2 }),
      stats(0, 9, { crashes: 1 }),
      crashed,
      'pass',
    ],
    [
      'the old release crashes only rarely',
      stats(0, 0, { crashes: 2 }),
      stats(0, 99, { crashes: 1 }),
      crashed,
      'crashes',
    ],
    ['a canary before its duration is over', stats(0, 900), stats(0, 900), longTrial, 'wait'],
    [
      'a canary at the end of its duration',
      stats(0, 900),
      stats(0, 900),
      { ...longTrial, ageMs: 600_000 },
      'pass',
    ],
    ['a canary with 5 % against 0.1 %', stats(25, 500), stats(2, 2_000), longTrial, 'errorRate'],
    [
      'a canary that answers 502',
      stats(0, 500, { errors: 25 }),
      stats(2, 2_000),
      longTrial,
      'errorRate',
    ],
    ['a canary with 9 errors', stats(9, 9), stats(0, 9_000), longTrial, 'wait'],
    ['a canary, significant but small', stats(14_000, 1e7), stats(10_000, 1e7), longTrial, 'wait'],
    ['a canary, large but not significant', stats(12, 500), stats(20, 2_000), longTrial, 'wait'],
  ]
  for (const [title, fresh, old, overrides, verdict] of table) {
    t.equal(judgeRelease(verdictInput(fresh, old, overrides)), verdict, title)
  }
})

/**
 * Sends requests to both releases alternately, and checks after each pair until there is a verdict.
 */
function tryRelease(
  random: () => number,
  rates: { fresh: number; old: number },
  overrides: Partial<VerdictInput>,
) {
  const rollFailure = (rate: number) => Number(random() < rate)
  let [fresh, old] = [stats(0, 0), stats(0, 0)]
  while (fresh.requests < 5_000) {
    fresh = stats(fresh.status500 + rollFailure(rates.fresh), fresh.requests + 1)
    old = stats(old.status500 + rollFailure(rates.old), old.requests + 1)
    const verdict = judgeRelease(verdictInput(fresh, old, overrides))
    if (verdict !== 'wait') return { verdict, requests: fresh.requests }
  }
  return { verdict: 'wait', requests: fresh.requests }
}

test('judgeRelease: refuses at most 1 of 1,000 reloads of an unchanged app', async (t) => {
  const random = seededRandom(1)
  for (const rate of [0, 0.01, 0.1, 0.5]) {
    const runs = Array.from({ length: 1_000 }, () =>
      tryRelease(random, { fresh: rate, old: rate }, {}),
    )
    const refusedCount = runs.filter(({ verdict }) => verdict !== 'pass').length
    t.ok(refusedCount <= 1, `${refusedCount} refused at an error rate of ${rate}`)
  }
})

test('judgeRelease: ends a canary with 5 % errors against 0.1 % within 1,000 requests', async (t) => {
  const random = seededRandom(1)
  const longTrial = { durationMs: 600_000, ageMs: 60_000 }
  const runs = Array.from({ length: 200 }, () =>
    tryRelease(random, { fresh: 0.05, old: 0.001 }, longTrial),
  )
  t.same([...new Set(runs.map(({ verdict }) => verdict))], ['errorRate'])
  const maxRequests = Math.max(...runs.map(({ requests }) => requests))
  t.ok(maxRequests <= 1_000, `the slowest took ${maxRequests} requests`)
  for (const rate of [0.001, 0.05, 0.5]) {
    const sameRateRuns = Array.from({ length: 10 }, () =>
      tryRelease(random, { fresh: rate, old: rate }, longTrial),
    )
    t.same(
      [...new Set(sameRateRuns.map(({ verdict }) => verdict))],
      ['wait'],
      `unchanged at ${rate}`,
    )
  }
})

test('judgeRelease: a long canary is judged by its 500s only during the first 3 s', async (t) => {
  const old = { requests: 100, status500: 0, errors: 0, crashes: 0 }
  const fresh = { ...old, requests: 10, status500: 10 }
  const verdictAt = (durationMs: number, ageMs: number, errors = 0) =>
    judgeRelease({
      fresh: { ...fresh, errors },
      old,
      durationMs,
      ageMs,
      attempt: undefined,
      isQuiet: false,
    })
  t.strictSame(
    [
      verdictAt(0, 3_001),
      verdictAt(9_000, 3_000),
      verdictAt(9_000, 3_001, 9),
      verdictAt(9_000, 3_001, 10),
    ],
    ['status500', 'status500', 'wait', 'errorRate'],
  )
  t.equal(fisherExact({ failed: 1, total: 2 }, { failed: 2, total: 4 }), 1, 'equal rates')
})
