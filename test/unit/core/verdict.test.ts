/** Tests the verdict on a new release, and the statistical test behind it. */

import { test } from 'tap'
import { fisherExactPValue } from '../../../src/core/rollout/fisher-exact-test.js'
import {
  assessRelease,
  emptyReleaseStats,
  judgeRelease,
  type ReleaseStats,
  type VerdictInput,
} from '../../../src/core/rollout/verdict.js'
import { seededRandom } from '../../../src/tools/herd/statistics/random.js'
import fc from '../../support/harness/fast-check.js'

function binomialCoefficient(n: number, k: number): bigint {
  let result = 1n
  for (let i = 1; i <= k; i++) result = (result * BigInt(n - k + i)) / BigInt(i)
  return result
}

test('fisherExactPValue: agrees with the p-value computed in exact integer arithmetic', async (t) => {
  const trials = fc
    .integer({ min: 1, max: 120 })
    .chain((total) => fc.record({ total: fc.constant(total), failed: fc.nat(total) }))
  const property = fc.property(trials, trials, (a, b) => {
    const pValue = fisherExactPValue(a, b)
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

test('fisherExactPValue: gives a probability for empty and for huge samples', async (t) => {
  t.equal(fisherExactPValue({ failed: 10, total: 10 }, { failed: 0, total: 0 }), 1)
  t.equal(fisherExactPValue({ failed: 2e6, total: 1e9 }, { failed: 1e6, total: 1e9 }), 0)
  const pValue = fisherExactPValue({ failed: 1e6 + 1, total: 1e9 }, { failed: 1e6, total: 1e9 })
  t.ok(pValue > 0.49 && pValue < 0.51, `${pValue}`)
})

const stats = (
  failed: number,
  requests: number,
  overrides: Partial<ReleaseStats> = {},
): ReleaseStats => ({
  ...emptyReleaseStats,
  requests,
  succeeded: requests - failed,
  failed,
  ...overrides,
})

/** A release with `good` responses, and these other requests. */
const waits = (succeeded: number, others: Partial<ReleaseStats>) => {
  const { overdue = 0, timedOut = 0, intentional5xx = 0, unfinished = 0 } = others
  return stats(0, succeeded + overdue + timedOut + intentional5xx + unfinished, {
    succeeded,
    ...others,
  })
}

function verdictInput(
  candidate: ReleaseStats,
  old: ReleaseStats,
  overrides: Partial<VerdictInput> = {},
): VerdictInput {
  const { ageMs = 100 } = overrides
  const currentAttempt = { ageMs, goodResponses: candidate.succeeded }
  return {
    candidate,
    old,
    countsResponses: true,
    durationMs: 0,
    ageMs,
    currentAttempt,
    hasNoTraffic: false,
    earlierFailureRate: 0,
    ...overrides,
  }
}

test('judgeRelease: waits, deploys or rejects at each threshold of responses, errors and crashes', async (t) => {
  const longTrial = { durationMs: 600_000, ageMs: 60_000 }
  const crashed = { currentAttempt: undefined }
  const at = (seconds: number) => ({ ageMs: seconds * 1_000 })
  const healthy = stats(0, 100)
  const failedEarlier = { earlierFailureRate: 1 / 32 }
  const hung = (count: number) => ({ overdue: count, stalled: count })
  const table: [string, ReleaseStats, ReleaseStats, Partial<VerdictInput>, string][] = [
    ['19 good responses', stats(0, 19), stats(0, 19), {}, 'wait'],
    ['20 good responses', stats(0, 20), stats(0, 19), {}, 'deploy'],
    ['20 good, and 25 are running', stats(0, 20, { requests: 45 }), healthy, {}, 'wait'],
    [
      'only open streams',
      waits(0, { unfinished: 9 }),
      waits(0, { unfinished: 9 }),
      at(3),
      'deploy',
    ],
    ['no body has ended yet', waits(0, { unfinished: 9 }), healthy, at(29), 'wait'],
    [
      'streams and a few failures',
      waits(0, { unfinished: 99, failed: 10 }),
      healthy,
      at(30),
      'deploy',
    ],
    ['one good response in 3 s', stats(0, 1), stats(0, 1), at(3), 'wait'],
    ['9 good responses in 9 s', stats(0, 9), healthy, at(9), 'wait'],
    ['9 good responses in 10 s', stats(0, 9), healthy, at(10), 'deploy'],
    ['10 good responses in 3 s', stats(0, 10), healthy, at(3), 'deploy'],
    ['9 good, and no more traffic', stats(0, 9), healthy, { hasNoTraffic: true }, 'deploy'],
    ['a queue is being worked off', stats(0, 20, { requests: 45 }), healthy, at(9), 'wait'],
    ['mostly 503', waits(10, { intentional5xx: 40 }), healthy, at(3), 'deploy'],
    ['only the old kids have traffic', stats(0, 0), stats(0, 9), at(29), 'wait'],
    ['only the old kids have had traffic for 30 s', stats(0, 0), stats(0, 9), at(30), 'deploy'],
    ['neither release has requests', stats(0, 0), stats(0, 0), at(3), 'deploy'],
    ['no status codes', stats(0, 0), stats(0, 9), { ...at(3), countsResponses: false }, 'deploy'],
    ['no more traffic', stats(0, 0), stats(0, 9), { hasNoTraffic: true }, 'deploy'],
    ['no more traffic after a failure', stats(1, 1), stats(0, 9), { hasNoTraffic: true }, 'wait'],
    ['10 of 10 against 0 of 4', stats(10, 10), stats(0, 4), {}, 'failures'],
    ['10 of 10 against 0 of 3', stats(10, 10), stats(0, 3), {}, 'wait'],
    ['9 of 9 after 29 s', stats(9, 9), healthy, at(29), 'wait'],
    ['5 of 5 after 30 s', stats(5, 5), stats(0, 1), at(30), 'failures'],
    ['4 of 4 after 30 s', stats(4, 4), healthy, at(30), 'deploy'],
    ['5 of 6 after 30 s', stats(5, 6), healthy, at(30), 'deploy'],
    ['5 of 5, and the old kids fail too', stats(5, 5), stats(3, 5), at(30), 'deploy'],
    ['5 of 5 without a baseline', stats(5, 5), stats(0, 0), at(30), 'deploy'],
    ['all fail beside a full pool', stats(319, 319), waits(0, hung(2)), at(30), 'failures'],
    [
      'all fail, and clients leave the old kids',
      stats(73, 73),
      stats(0, 80, { succeeded: 0 }),
      at(30),
      'failures',
    ],
    [
      'all fail, and the old kids send 503',
      stats(5, 5),
      waits(0, { intentional5xx: 5 }),
      at(30),
      'deploy',
    ],
    ['both releases hang', waits(0, hung(20)), waits(0, hung(20)), at(30), 'deploy'],
    ['one of three fails', stats(1, 3), healthy, at(3), 'wait'],
    ['a third fails', stats(10, 30), healthy, {}, 'failures'],
    ['a third fails, but only 9', stats(9, 30), healthy, at(29), 'wait'],
    ['a third has failed for 30 s, but only 9', stats(9, 30), healthy, at(30), 'deploy'],
    ['a third fails, against 0 of 26', stats(10, 30), stats(0, 26), {}, 'failures'],
    ['a third fails, against 0 of 25', stats(10, 30), stats(0, 25), {}, 'wait'],
    ['a third fails, against 1 of 101', stats(30, 90), stats(1, 101), {}, 'failures'],
    ['a third fails, against 1 of 100', stats(30, 90), stats(1, 100), {}, 'wait'],
    ['a third fails, and an old kid did', stats(30, 90), healthy, failedEarlier, 'wait'],
    ['half fail, and an old kid did', stats(30, 60), healthy, failedEarlier, 'wait'],
    ['over half fail, and an old kid did', stats(31, 60), healthy, failedEarlier, 'failures'],
    ['11 % fail', stats(110, 1_000), healthy, {}, 'failures'],
    ['10 % fail', stats(100, 1_000), healthy, {}, 'deploy'],
    ['a third hangs', waits(60, hung(30)), healthy, at(16), 'deploy'],
    ['clients give up on a third', waits(60, { timedOut: 30 }), healthy, at(16), 'deploy'],
    ['most fail, despite many good responses', stats(300, 500), stats(0, 500), {}, 'failures'],
    ['as bad as the old release', stats(90, 90), stats(90, 90), at(3), 'deploy'],
    ['slightly worse, on a busy site', stats(7e4, 1e5), stats(65e3, 1e5), at(3), 'deploy'],
    ['most of a bot on a broken route', stats(20, 22), stats(11, 31), {}, 'wait'],
    ['the new kid fails far more often', stats(13, 25), stats(3, 44), {}, 'failures'],
    ['a bot has moved to it', stats(13, 25), stats(3, 44), { earlierFailureRate: 0.6 }, 'wait'],
    ['everything fails, besides that route', stats(50, 50), stats(20, 60), {}, 'failures'],
    ['only 503', waits(0, { intentional5xx: 50 }), healthy, at(3), 'deploy'],
    ['requests may still be answered', waits(0, { overdue: 25 }), healthy, at(15), 'wait'],
    ['they were answered', waits(25, { answeredLate: 25, overdue: 9 }), healthy, at(15), 'deploy'],
    ['they were not', waits(0, hung(10)), healthy, at(16), 'failures'],
    ['only a health check is answered', waits(5, hung(20)), healthy, at(16), 'failures'],
    ['5 are unanswered after 30 s', waits(0, hung(5)), stats(0, 5), at(30), 'failures'],
    ['clients give up on a cold cache', waits(0, { timedOut: 15 }), healthy, at(15), 'wait'],
    ['clients keep giving up', waits(0, { timedOut: 15 }), healthy, at(16), 'failures'],
    ['long polls are open in both', waits(2, hung(20)), waits(9, hung(90)), at(16), 'deploy'],
    [
      'the old polls have returned',
      waits(0, hung(20)),
      waits(90, { answeredLate: 90 }),
      at(30),
      'deploy',
    ],
    ['long polls do not excuse failures', stats(10, 10), waits(20, hung(90)), {}, 'failures'],
    [
      'a canary that is slower',
      waits(900, { ...hung(50), answeredLate: 900 }),
      stats(0, 9_000),
      longTrial,
      'wait',
    ],
    [
      'a canary that hangs at its end',
      waits(0, { overdue: 9 }),
      healthy,
      { ...at(8), durationMs: 8_000 },
      'wait',
    ],
    ['one crash', stats(0, 0, { crashes: 1 }), stats(0, 9), { ...crashed, ageMs: 9_000 }, 'wait'],
    ['two crashes', stats(0, 0, { crashes: 2 }), stats(0, 0), crashed, 'crashes'],
    [
      'both releases crash',
      stats(0, 9, { crashes: 2 }),
      stats(0, 9, { crashes: 1 }),
      crashed,
      'deploy',
    ],
    [
      'both crash, and the new one fails more',
      stats(3, 9, { crashes: 2 }),
      stats(0, 9, { crashes: 1 }),
      crashed,
      'wait',
    ],
    [
      'both crash, and the new one has failed more for 30 s',
      stats(3, 9, { crashes: 2 }),
      stats(0, 9, { crashes: 1 }),
      { ...crashed, ...at(30) },
      'deploy',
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
      'deploy',
    ],
    ['a canary with 5 % against 0.1 %', stats(25, 500), stats(2, 2_000), longTrial, 'errorRate'],
    [
      'a canary whose clients give up',
      waits(475, { timedOut: 25 }),
      stats(2, 2_000),
      longTrial,
      'errorRate',
    ],
    ['a quiet canary that fails a third', stats(10, 30), stats(0, 60), longTrial, 'wait'],
    [
      'that canary at its end',
      stats(10, 30),
      stats(0, 60),
      { ...longTrial, ...at(600) },
      'failures',
    ],
    ['a canary with 9 errors', stats(9, 10), stats(0, 9_000), longTrial, 'wait'],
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
    fresh = stats(fresh.failed + rollFailure(rates.fresh), fresh.requests + 1)
    old = stats(old.failed + rollFailure(rates.old), old.requests + 1)
    const verdict = judgeRelease(
      verdictInput(fresh, old, { ageMs: fresh.requests * 100, ...overrides }),
    )
    if (verdict !== 'wait') return { verdict, requests: fresh.requests }
  }
  return { verdict: 'wait', requests: fresh.requests }
}

test('judgeRelease: refuses at most 1 of 1,000 reloads of an unchanged app', async (t) => {
  const random = seededRandom(1)
  for (const rate of [0, 0.01, 0.1, 0.5, 0.7, 0.9, 1]) {
    const runs = Array.from({ length: 1_000 }, () =>
      tryRelease(random, { fresh: rate, old: rate }, {}),
    )
    const refusedCount = runs.filter(({ verdict }) => verdict !== 'deploy').length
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

test('assessRelease: passes a release only with 10 good responses that are the majority', async (t) => {
  const table: [ReleaseStats, ReleaseStats, string][] = [
    [stats(0, 10), stats(0, 0), 'passed'],
    [stats(9, 19), stats(50, 100), 'passed'],
    [stats(0, 0), stats(0, 9), 'noRequests'],
    [stats(0, 9), stats(0, 9), 'tooFewGood'],
    [stats(10, 20), stats(50, 100), 'mostlyNotGood'],
    [stats(6, 6), stats(6, 6), 'mostlyNotGood'],
    [waits(12, { intentional5xx: 37 }), stats(0, 9), 'mostlyNotGood'],
    [waits(12, { unfinished: 37 }), stats(0, 9), 'mostlyNotGood'],
    [waits(12, { overdue: 37 }), waits(2, { overdue: 7 }), 'mostlyNotGood'],
    [waits(12, { overdue: 37 }), stats(0, 9), 'worseThanOld'],
    [stats(8, 18), stats(0, 9), 'worseThanOld'],
    [stats(14, 34), stats(0, 84), 'worseThanOld'],
    [stats(1, 4), stats(0, 9), 'worseThanOld'],
    [stats(4, 4), stats(0, 9), 'worseThanOld'],
    [stats(9, 30, { crashes: 2 }), stats(0, 9, { crashes: 1 }), 'worseThanOld'],
    [stats(9, 30), stats(0, 0), 'noBaseline'],
    [stats(2, 12), stats(1, 12), 'tooFewToCompare'],
    [stats(2, 12), stats(2, 12), 'passed'],
    [stats(1, 12), stats(0, 12), 'passed'],
    [stats(8, 50), stats(4, 50), 'passed'],
    [stats(0, 30, { crashes: 2 }), stats(0, 9, { crashes: 1 }), 'bothCrash'],
  ]
  for (const [candidate, old, assessment] of table)
    t.equal(
      assessRelease({ candidate, old, countsResponses: true }),
      assessment,
      JSON.stringify(candidate),
    )
  t.equal(
    assessRelease({ candidate: stats(0, 9), old: emptyReleaseStats, countsResponses: false }),
    'noStatusCodes',
  )
})

test('the check neither ends early nor hides it if a release fails over 10 points more', async (t) => {
  const release = fc
    .record({ good: fc.nat(200), failed: fc.nat(60), crashes: fc.nat(3) })
    .map(({ good, failed, crashes }) => stats(failed, good + failed, { crashes }))
  const situation = fc.record({
    ageMs: fc.nat(29_999),
    durationMs: fc.constantFrom(0, 5_000),
    hasNoTraffic: fc.boolean(),
    guardReason: fc.constantFrom(undefined, 'maxRss'),
  })
  const property = fc.property(release, release, situation, (candidate, old, overrides) => {
    fc.pre(candidate.failed / candidate.requests > old.failed / old.requests + 0.1)
    const input = verdictInput(candidate, old, overrides)
    return judgeRelease(input) !== 'deploy' && assessRelease(input) === 'worseThanOld'
  })
  t.doesNotThrow(() => fc.assert(property))
})

test("the check waits for 50 results before the old release's failures excuse more of the new one", async (t) => {
  for (const countsResponses of [true, false]) {
    const judge = (candidate: ReleaseStats, hasNoTraffic = false) =>
      judgeRelease(
        verdictInput(candidate, stats(2, 24), {
          countsResponses,
          hasNoTraffic,
          ageMs: 5_000,
          currentAttempt: { ageMs: 5_000, goodResponses: candidate.succeeded },
        }),
      )
    t.strictSame(
      [judge(stats(4, 24)), judge(stats(4, 24), true), judge(stats(8, 50)), judge(stats(2, 24))],
      ['wait', 'deploy', 'deploy', 'deploy'],
    )
  }
})
