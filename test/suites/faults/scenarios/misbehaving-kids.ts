/**
 * Groups A and B: kids that misbehave in a single way. Each loses at most its own connection and is
 * replaced.
 */

import assert from 'node:assert/strict'
import type { PreforkerOptions } from 'preforkd'
import { waitUntil } from '../../../support/harness/processes.js'
import { scriptedKidOptions, toHex } from '../kids.js'
import type { Row, RunnableRow } from '../row.js'
import { skipForForeignKids, skipReload } from '../skip-reasons.js'

interface Misbehavior {
  readonly number: number
  readonly fault: string
  /** The kid.pl script of the first kid. */
  readonly script: string
  readonly options?: PreforkerOptions
  /** The expected kill reason and detail. If absent, the kid exits by itself. */
  readonly kill?: RegExp
  readonly log?: RegExp
  /**
   * The expected counters: `lost` for a connection it is known to have had, `unanswered` for one it
   * may have had.
   */
  readonly lost?: 1
  readonly unanswered?: 1
  /** The kid's client is not served at all. */
  readonly losesClient?: true
  /** The kid is caught without an order. An early client would race with its last line. */
  readonly needsNoOrder?: true
}

/** The kid is the only one until it gets an order. */
const singleKidOptions = { startKids: 1, maxKids: 2 }
const shortTimeoutOptions = { ...singleKidOptions, acceptTimeout: 400 }
const twoKidOptions = { kids: 2, readyTimeout: 2_000 }
const diedWithClient = { lost: 1, losesClient: true } as const

const misbehaviors: readonly Misbehavior[] = [
  {
    number: 3,
    fault: 'a kid dies between its order and accept',
    script: 'say idle 1; order; exit 7',
    unanswered: 1,
  },
  {
    number: 4,
    fault: 'a kid dies after accept, before it replies',
    script: 'say idle 1; order; take; exit 7',
    unanswered: 1,
    losesClient: true,
  },
  {
    number: 4,
    fault: 'a kid dies after its reply has reached the parent',
    script: 'say idle 1; order; take; answer 0 1; exit 7',
    ...diedWithClient,
  },
  {
    number: 7,
    fault: 'a kid is stopped before it is up',
    script: 'stop; linger',
    options: twoKidOptions,
    kill: /^ready timeout: did not start within \d+ ms/,
  },
  {
    number: 7,
    fault: 'a kid never reports that it is up',
    script: 'linger',
    options: twoKidOptions,
    kill: /^ready timeout: did not start within \d+ ms/,
  },
  {
    number: 10,
    fault: 'a kid logs why it cannot start, and exits',
    script: `stderr ${toHex('I cannot find my socks\n')}; exit 7`,
    options: twoKidOptions,
    log: /^I cannot find my socks$/,
  },
  {
    number: 18,
    fault: 'a kid closes its command pipe and keeps running',
    script: 'close commands; say idle 1; linger',
    kill: /^closed its pipe: it is still running, but the parent cannot reach it$/,
  },
  {
    number: 18,
    fault: 'a kid closes its status pipe and keeps running',
    script: 'say idle 1; close status; linger',
    needsNoOrder: true,
    kill: /^closed its pipe: it is still running, but the parent cannot reach it$/,
  },
  {
    number: 23,
    fault: 'a kid sends idle twice',
    script: 'say idle 1; say idle 1; linger',
    needsNoOrder: true,
    kill: /^protocol: sent idle twice$/,
  },
  {
    number: 24,
    fault: 'a kid replies with the wrong sequence number',
    script: 'say idle 1; order; answer 1 1; linger',
    kill: /^protocol: answered order 2 instead of 1$/,
    unanswered: 1,
  },
  {
    number: 24,
    fault: 'a kid replies to an order twice',
    script: 'say idle 1; order; take; answer 0 1; answer 0 1; linger',
    kill: /^protocol: answered order 1, but no order is open$/,
    ...diedWithClient,
  },
  {
    number: 24,
    fault: 'a kid reports more connections than were ordered',
    script: 'say idle 1; order; answer 0 2; linger',
    kill: /^protocol: reported 2 accepted, but the order was for 1$/,
    unanswered: 1,
  },
  {
    number: 24,
    fault: 'a kid sends done too often',
    // Both lines in one write: between two writes, the kid could get its next order.
    script: `say idle 1; order; take; answer 0 1; serve; write ${toHex('done 1 1\n'.repeat(2))}; linger`,
    kill: /^protocol: reported done for order 1, but holds no connection from it$/,
  },
  {
    number: 26,
    fault: 'a kid sends half a line and stalls',
    script: `say idle 1; order; write ${toHex('accepted 1')}; linger`,
    options: shortTimeoutOptions,
    kill: /^accept timeout: did not answer order 1 within 400 ms$/,
    unanswered: 1,
  },
  {
    number: 28,
    fault: 'a kid floods illegal lines',
    script: `say idle 1; write ${toHex('idle 1\n'.repeat(500))} 200; linger`,
    needsNoOrder: true,
    kill: /^protocol: sent idle twice$/,
  },
  {
    number: 29,
    fault: 'a kid sends an overlong line without a newline',
    script: `say idle 1; order; write ${toHex('x'.repeat(65))}; linger`,
    kill: /^protocol: a line is longer than 64 bytes$/,
    unanswered: 1,
  },
  {
    number: 29,
    fault: 'a kid sends binary garbage, which the log must escape',
    script: `say idle 1; order; write ${toHex('\0\xff\x1b[2J"\n')}; linger`,
    kill: /^protocol: "\\x00\\xff\\x1b\[2J\\"" is not a valid protocol line$/,
    unanswered: 1,
  },
  {
    number: 30,
    fault: 'a kid never reads its command pipe',
    script: 'say idle 1; linger',
    options: shortTimeoutOptions,
    kill: /^accept timeout: did not answer order 1/,
    unanswered: 1,
  },
  {
    number: 30,
    fault: 'a kid never reads its command pipe, which is full',
    script: 'fill; say idle 1; linger',
    kill: /^reads nothing: its command pipe is full$/,
  },
  {
    number: 30,
    fault: 'a kid answers pings but not orders, so it is broken rather than blocked',
    script: 'say idle 1 pings; pong',
    kill: /^accept timeout: did not answer order 1 within \d+ ms$/,
    unanswered: 1,
  },
  {
    number: 31,
    fault: 'a kid reports an accept that it did not make',
    script: 'say idle 1; order; answer 0 1; linger',
    options: { ...singleKidOptions, connectionTimeout: 700 },
    kill: /^connection timeout: held a connection for \d+ ms/,
    lost: 1,
  },
  {
    number: 31,
    fault: 'a kid never accepts and always replies 0',
    script: `say idle 1; ${'order; answer 0 0; '.repeat(20)}linger`,
    // A late reply does not count against a kid. While another kid has an order too, the parent
    // requires one more reply.
    options: { kids: 2, pick: 'fair', lateAfter: 500 },
    kill: /^accepts nothing: accepted nothing \d times in a row/,
  },
  {
    number: 34,
    fault: 'a kid sends leaving but does not exit',
    script: 'say idle 1; say leaving for good; linger',
    needsNoOrder: true,
    options: { ...singleKidOptions, stopTimeout: 400 },
    kill: /^stop timeout: did not exit within [\d.]+ s, .* gives more time\)$/,
  },
]

function toRow({
  number,
  fault,
  script,
  options = singleKidOptions,
  ...expected
}: Misbehavior): RunnableRow {
  const {
    kill,
    log,
    lost = 0,
    unanswered = 0,
    losesClient = false,
    needsNoOrder = false,
  } = expected
  return {
    number,
    group: number < 22 ? 'A' : 'B',
    fault,
    inject: script.length < 120 ? script : `${script.slice(0, 120)}…`,
    needs: ['perl'],
    quick: true,
    skipColumns: { ...skipForForeignKids, ...skipReload },
    async run(testBed) {
      const server = await testBed.serve({ ...scriptedKidOptions(testBed, [script]), ...options })
      const isGone = () => server.events('gone').some(({ kid }) => kid === 1)
      if (needsNoOrder) await waitUntil(isGone, 'the kid to be killed')
      const outcomes = [await server.client().ended]
      // Some faults are detected only on a later order.
      while (!isGone()) {
        assert.ok(outcomes.length < 5_000, 'the misbehaving kid is detected')
        outcomes.push(await server.client().ended)
      }
      outcomes.push(await server.client().ended)
      const failedCount = outcomes.filter((end) => end !== 'ok').length
      assert.equal(failedCount, Number(losesClient), 'no other client is affected')
      const kills = server.events('kill').map(({ reason, detail }) => `${reason}: ${detail}`)
      assert.equal(kills.length, kill === undefined ? 0 : 1, kills.join())
      if (kill !== undefined) assert.match(kills[0] as string, kill)
      if (log !== undefined) await server.logged(log)
      const { counters } = await server.waitForStatus(
        ({ counters }) => counters.held === 0,
        'no open connections',
      )
      assert.deepEqual([counters.lost, counters.unanswered], [lost, unanswered])
      assert.equal(counters.done, outcomes.length - failedCount)
    },
  }
}

export const misbehaviorRows: readonly Row[] = misbehaviors.map(toRow)
