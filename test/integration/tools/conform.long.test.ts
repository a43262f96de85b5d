/**
 * Tests that each misbehaving kid fails the matching conformance case with the right message, and
 * leaves nothing behind.
 */

import t from 'tap'
import { parseOptions } from '../../../src/options/parse.js'
import { cases } from '../../../src/tools/conform/cases.js'
import { runConformanceCases } from '../../../src/tools/conform/run.js'
import { findUnreaped } from '../../support/harness/final-checks.js'
import { childPids, listOpenFds, waitUntil } from '../../support/harness/processes.js'
import { fixture } from '../../support/harness/test-server.js'

/** Generous timeouts, so that a busy machine does not fail a kid. */
const generousLimits = {
  readyTimeoutMs: 30_000,
  acceptTimeoutMs: 10_000,
  doneTimeoutMs: 20_000,
  requestText: 'conform\n',
}
/** A short timeout for cases in which the kid never replies or never exits. */
const shortTimeoutMs = 300

interface ExpectedFailure {
  title: string
  remark: string | RegExp
  limits?: Partial<typeof generousLimits>
}

const orderCaseTitle = 'order with a connection waiting'
const expectedFailures: Record<string, ExpectedFailure> = {
  'always-answers-zero': {
    title: orderCaseTitle,
    remark: 'expected "accepted 1 1", but it sent "accepted 1 0"',
  },
  'claims-accepted-without-accepting': {
    title: orderCaseTitle,
    remark:
      'expected accepted connections to leave the queue, but it sent "accepted 1 1", and 0 of 1 are gone',
  },
  'serves-before-answering': {
    title: orderCaseTitle,
    remark: 'expected "accepted 1 1" first, but a client was served before the answer',
  },
  'wrong-number': {
    title: orderCaseTitle,
    remark:
      'expected "accepted 1 1", but it violated the protocol: it answered order 2 instead of 1; it sent "accepted 2 1"',
  },
  'too-long-line': {
    title: orderCaseTitle,
    remark: 'expected "accepted 1 1", but it violated the protocol: a line is longer than 64 bytes',
  },
  'exits-after-answer': {
    title: orderCaseTitle,
    remark: 'expected "done 1 1", but it sent "accepted 1 1", and exited with code 7',
  },
  'resumes-too-many': {
    title: orderCaseTitle,
    remark:
      'expected the connection to be closed after its client had sent "conform\\n" and closed its side, but it violated the protocol: it reported 2 resumed, but has only 1 parked; it sent "accepted 1 1", "park 1 1", "resume 1 2"',
  },
  'parks-what-it-has-not': {
    title: orderCaseTitle,
    remark:
      'expected "accepted 1 1", but it violated the protocol: it reported 2 parked for order 1, but holds only 1; it sent "accepted 1 1", "park 1 2"',
  },
  'forgets-what-it-parked': {
    title: 'unpark while it is leaving',
    remark: 'expected it to finish first, but it exited with code 0 with an open connection',
  },
  'never-answers': {
    title: 'order without a connection',
    limits: { acceptTimeoutMs: shortTimeoutMs },
    remark: 'expected "accepted 1 0" within 300ms, but it sent nothing',
  },
  'ignores-pings': {
    title: 'ping',
    limits: { acceptTimeoutMs: shortTimeoutMs },
    remark: 'expected "pong" within 300ms, but it sent nothing',
  },
  'takes-the-next-at-once': {
    title: 'a standing order waits for a free slot',
    // The kid may see the first client's EOF or the second order first.
    remark:
      /it violated the protocol: it reported 1 accepted with 1 of 1 slots in use; it sent "accepted 1 1", .*"accepted 4 1"$/,
  },
  'ignores-leave': {
    title: 'leave',
    limits: { doneTimeoutMs: shortTimeoutMs },
    remark: 'expected the kid to exit within 300ms, but it sent nothing',
  },
  'never-says-idle': {
    title: 'the first line is idle SLOTS',
    limits: { readyTimeoutMs: shortTimeoutMs },
    remark:
      'expected "idle SLOTS" within 300ms, but it sent nothing; write it to the descriptor in PREFORKD_STATUS_FD, with a newline and unbuffered, or raise --ready-timeout if the kid is just slow',
  },
}

/** Options that make a kid misbehave whatever its number is. */
function optionsForKid(name: string) {
  return parseOptions({
    kid: [process.execPath, fixture(`kids/${name}.js`)],
    kids: 1,
    lateAfter: 'never',
    env: { BAD_KIDS: cases.map((_, i) => i + 1).join(',') },
  })
}

for (const [name, { title, remark, limits }] of Object.entries(expectedFailures)) {
  t.test(`conform: the kid ${name} fails its case with the expected message`, async (t) => {
    const before = listOpenFds().length
    const kids = childPids(process.pid)
    for await (const result of runConformanceCases(
      optionsForKid(name),
      { ...generousLimits, ...limits },
      title,
    )) {
      const { remark: actualRemark, ...rest } = result
      t.strictSame(rest, { title, outcome: 'FAIL', output: [] })
      if (typeof remark === 'string') t.equal(actualRemark, remark)
      else t.match(actualRemark, remark)
      // Stop here, because other case titles may contain this one.
      break
    }
    t.strictSame(await findUnreaped(process.pid), [], 'no zombie is left')
    t.strictSame(childPids(process.pid), kids, 'no kid is left')
    await waitUntil(() => listOpenFds().length <= before, 'descriptors to be closed')
  })
}

t.test('conform: a kid that parks connections passes, including the parking cases', async (t) => {
  const remarks: Record<string, string | undefined> = {}
  for await (const { title, outcome, remark } of runConformanceCases(
    optionsForKid('parks'),
    generousLimits,
  )) {
    t.not(outcome, 'FAIL', `${title}: ${remark}`)
    remarks[title] = remark
  }
  for (const title of [
    'a request on a parked connection crosses an order',
    'unpark while it is leaving',
  ]) {
    t.ok(title in remarks)
    t.equal(remarks[title], undefined, title)
  }
})

t.test('conform: the other protocol version reaches a kid in any shell command', async (t) => {
  const ignoresVersion = `sh -c 'echo idle 1 >&$PREFORKD_STATUS_FD; exec sleep 60'`
  const checksVersion = `sh -c '[ $PREFORKD_PROTOCOL = 1 ] && echo idle 1 >&$PREFORKD_STATUS_FD && exec sleep 60'`
  for (const prefix of ['', 'exec ', 'A=b ', 'cd / && exec ', 'true; exec ']) {
    const outcomes = []
    for (const command of [checksVersion, ignoresVersion]) {
      const options = parseOptions({ kid: prefix + command, kids: 1, lateAfter: 'never' })
      for await (const result of runConformanceCases(options, generousLimits, 'another protocol'))
        outcomes.push(result.outcome)
    }
    t.strictSame(outcomes, ['ok', 'FAIL'], JSON.stringify(prefix))
  }
})

t.test('conform: ending the iteration early leaves no kid behind', async (t) => {
  const kids = childPids(process.pid)
  for await (const { outcome } of runConformanceCases(optionsForKid('behaves'), generousLimits)) {
    t.equal(outcome, 'ok')
    break
  }
  t.strictSame(childPids(process.pid), kids)
})
