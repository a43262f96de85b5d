/** The verdict on a release whose kids count connections instead of responses. */

import { test } from 'tap'
import { collectEvidence, newCanary } from '../../../src/core/rollout/canary-record.js'
import {
  type ConnectionCounts,
  noConnections,
} from '../../../src/core/rollout/connection-evidence.js'
import { assessRelease, judgeRelease } from '../../../src/core/rollout/verdict.js'

type Connections = Partial<ConnectionCounts> & { readonly open?: number }

const countAll = (counts: Connections) => Object.values(counts).reduce((sum, n) => sum + n, 0)

function decide(
  candidate: Connections,
  old: Connections,
  ageMs: number,
  earlierOpenCount = 0,
): string {
  const canary = newCanary(0, 0, earlierOpenCount)
  canary.candidate.requests = countAll(candidate)
  canary.old.requests = countAll(old)
  canary.connectionCounts = {
    candidate: { ...noConnections, ...candidate },
    old: { ...noConnections, ...old },
  }
  const evidence = collectEvidence(canary)
  const decision = judgeRelease({
    ...evidence,
    durationMs: 0,
    ageMs,
    currentAttempt: { ageMs, goodResponses: countAll({ ...candidate, open: 0 }) },
    hasNoTraffic: false,
    earlierFailureRate: 0,
  })
  return decision === 'deploy' ? assessRelease(evidence) : decision
}

test('judgeRelease: for connections, only failures extend a check or reject a release', async (t) => {
  const healthy = { good: 20 }
  const table: [string, Connections, Connections, number, string][] = [
    ['20 good', { good: 20 }, healthy, 100, 'passed'],
    ['19 good', { good: 19 }, healthy, 100, 'wait'],
    ['few clients', { good: 2 }, healthy, 3_000, 'tooFewGood'],
    ['only open connections', { open: 9 }, healthy, 3_000, 'mostlyNotGood'],
    ['only port checks', { abandoned: 20 }, healthy, 100, 'noRequests'],
    ['only unknown results', { neutral: 20 }, healthy, 100, 'mostlyNotGood'],
    ['one failure', { failed: 1, abandoned: 19 }, healthy, 3_000, 'wait'],
    ['failures among port checks', { failed: 10, abandoned: 90 }, healthy, 100, 'failures'],
    ['old connections are long', { failed: 10 }, { open: 10 }, 100, 'failures'],
    ['old results are unknown', { failed: 10 }, { neutral: 10 }, 100, 'failures'],
    ['a third fails', { failed: 10, good: 20 }, { good: 30 }, 100, 'failures'],
    [
      'a few of many open ones fail',
      { failed: 10, open: 99 },
      { good: 999 },
      3_000,
      'mostlyNotGood',
    ],
    ['most are open', { failed: 10, open: 30 }, healthy, 30_000, 'worseThanOld'],
    ['an outage', { failed: 20 }, { failed: 20, abandoned: 40 }, 100, 'mostlyNotGood'],
  ]
  for (const [title, candidate, old, ageMs, expected] of table)
    t.equal(decide(candidate, old, ageMs), expected, title)
})

test('judgeRelease: open connections speak for the old release, but hide no outage', async (t) => {
  const table: [string, Connections, Connections, number, number, string][] = [
    ['few clients, which stay', { failed: 7 }, { open: 7 }, 30_000, 0, 'failures'],
    ['too few failures', { failed: 4 }, { open: 4 }, 30_000, 99, 'worseThanOld'],
    ['a full pool', { failed: 10 }, {}, 100, 4, 'failures'],
    ['a full pool of one', { failed: 7 }, {}, 30_000, 1, 'failures'],
    ['a full pool and a good release', { good: 20 }, {}, 100, 4, 'passed'],
    ['nothing to compare with', { failed: 7 }, {}, 30_000, 0, 'mostlyNotGood'],
    ['an outage', { failed: 20 }, { failed: 19, open: 1 }, 30_000, 99, 'mostlyNotGood'],
    ['old programs exit with 1', { failed: 7 }, { neutral: 7 }, 30_000, 99, 'worseThanOld'],
    ['only the old release fails', { good: 20 }, { failed: 20 }, 100, 99, 'passed'],
  ]
  for (const [title, candidate, old, ageMs, earlierOpenCount, expected] of table)
    t.equal(decide(candidate, old, ageMs, earlierOpenCount), expected, title)
})
