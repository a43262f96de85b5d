/** Group B: kids that flood the parent or send illegal protocol lines, while other kids serve. */

import assert from 'node:assert/strict'
import type { PreforkerOptions } from 'preforkd'
import { adjustedNow } from '../../../support/harness/adjusted-timeout.js'
import { signal } from '../../../support/harness/processes.js'
import { foreignKidOptions, hostileKidOptions, scriptedKidOptions, toHex } from '../kids.js'
import type { Row, RunnableRow } from '../row.js'
import type { Server } from '../server.js'
import { skipForForeignKids, skipReload } from '../skip-reasons.js'
import type { TestBed } from '../test-bed.js'

/**
 * Starts one kid per script, plus a well-behaved one. With pick: 'fair', each of them soon gets an
 * order.
 */
function serveScripted(
  testBed: TestBed,
  scripts: readonly string[],
  overrides: PreforkerOptions = {},
) {
  return testBed.serve({
    ...scriptedKidOptions(testBed, scripts),
    kids: scripts.length + 1,
    pick: 'fair',
    ...overrides,
  })
}

/**
 * Sends clients one at a time, all of which must be served, until `count` kids have been killed for
 * the expected reason.
 */
async function sendClientsUntilKilled(
  server: Server,
  count: number,
  reason: RegExp,
): Promise<void> {
  const deadline = adjustedNow() + 15_000
  while (server.events('kill').length < count) {
    assert.ok(adjustedNow() < deadline, `only ${server.events('kill').length} were killed`)
    assert.equal(await server.client().ended, 'ok')
  }
  for (const { kid, reason: why, detail } of server.events('kill')) {
    assert.match(`${why}: ${detail}`, reason, `kid ${kid}`)
  }
}

/** The median latency of 50 sequential clients. */
async function medianLatencyMs(server: Server): Promise<number> {
  const times: number[] = []
  for (let i = 0; i < 50; i++) {
    const startedAt = performance.now()
    assert.equal(await server.client().ended, 'ok')
    times.push(performance.now() - startedAt)
  }
  return times.sort((a, b) => a - b)[25] as number
}

const invalidSeqs: readonly string[] = [
  '0',
  '-1',
  '+1',
  '01',
  '1.0',
  '1e0',
  '0x1',
  'NaN',
  'null',
  '',
  '9007199254740991',
  '9007199254740992',
  '9007199254740993',
  '18446744073709551616',
]

const outOfTurnLines: readonly string[] = [
  'accepted 1 1',
  'accepted 1 0',
  'failed 1 0 EAGAIN',
  'done 1 1',
  'detach 1 1',
  'label 1 x',
  'ended 1',
  'detached 1 x',
  'reported 0',
]

const invalidLineRows = [
  {
    number: 24,
    fault: 'kids reply with impossible sequence numbers',
    scripts: invalidSeqs.map((seq) => `say idle 1; order; say accepted ${seq} 1; linger`),
    reason: /^protocol: /,
  },
  {
    number: 25,
    fault: 'kids without connections send each line out of turn',
    scripts: outOfTurnLines.map((line) => `say idle 1; say ${line}; linger`),
    reason: /^protocol: /,
  },
  {
    number: 25,
    fault: 'kids send each line before they are up',
    scripts: [...outOfTurnLines, 'leaving x', 'shutdown now'].map(
      (line) => `sleep 300; say ${line}; linger`,
    ),
    reason: /^protocol: sent \w+ before idle$/,
  },
].map(
  ({ number, fault, scripts, reason }): RunnableRow => ({
    number,
    group: 'B',
    fault,
    inject: `${scripts.length} kids, each sending a different line`,
    needs: ['perl'],
    async run(testBed) {
      // Sequence number 1 could match a real order by chance, so it is not among the invalid ones.
      const server = await serveScripted(testBed, scripts, { acceptTimeout: 30_000 })
      await sendClientsUntilKilled(server, scripts.length, reason)
    },
  }),
)

const pollutingRecord =
  '{"level":50,"__proto__":{"polluted":1},"msg":"m","constructor":{"prototype":{"polluted":1}}}'
const deeplyNestedRecord = `{"level":50,"msg":${'['.repeat(20_000)}${']'.repeat(20_000)}}`

const baseRows: readonly RunnableRow[] = [
  ...invalidLineRows,
  {
    number: 27,
    group: 'B',
    fault: 'protocol lines arrive byte by byte',
    inject: 'a kid that writes one byte per millisecond',
    needs: ['perl'],
    quick: true,
    async run(testBed) {
      const serveOnce = 'order; take; answer 0 1; serve; say done SEQ 1; '
      const server = await testBed.serve({
        ...scriptedKidOptions(testBed, [`slowly; say idle 1; ${serveOnce}${serveOnce}exit`]),
        kids: 1,
      })
      const [kid] = server.kids
      for (let i = 0; i < 2; i++) assert.equal(await server.client().servedBy(), kid)
      await server.waitForEvent('idle', () => true, 2)
      const { counters } = await server.status()
      assert.deepEqual([counters.done, counters.kills], [2, {}])
    },
  },
  {
    number: 28,
    group: 'B',
    fault: 'a kid floods valid lines',
    inject: 'a kid that relabels its connection as fast as it can',
    needs: ['perl'],
    async run(testBed) {
      const floodCommand = `write ${toHex('label 1 flooding\n'.repeat(500))} 1000000`
      const server = await testBed.serve({
        ...scriptedKidOptions(testBed, [`say idle 1; order; take; answer 0 1; ${floodCommand}`]),
        startKids: 1,
        maxKids: 3,
        connectionTimeout: 3_000,
      })
      const victim = server.client()
      const isFlooding = ({ label }: { label?: string | undefined }) => label === 'flooding'
      await server.waitForStatus(({ kids }) => kids.some(isFlooding), 'the flood to begin')
      testBed.figures['a client beside a flood'] = await medianLatencyMs(server)
      await server.waitForEvent(
        'kill',
        ({ kid, reason }) => kid === 1 && reason === 'connection timeout',
      )
      await victim.ended
    },
  },
  {
    number: 111,
    group: 'B',
    fault: 'kids flood their stdout and stderr',
    inject: 'four kids that write short lines as fast as they can while they serve',
    skipColumns: { upgrade: 'a known limit (log.md): two parents mix lines in a full pipe' },
    async run(testBed) {
      const flooderOptions = hostileKidOptions('floods-its-output', { BAD_KIDS: '1,2,3,4' })
      // Output is never dropped, so a flooding kid blocks for seconds in each write, and it does
      // not answer pings.
      const server = await testBed.serve({ ...flooderOptions, kids: 5, acceptTimeout: 60_000 })
      testBed.figures['a client beside four floods of output'] = await medianLatencyMs(server)
      const { counters } = await server.status()
      assert.deepEqual(counters.kills, {}, 'no kid is killed for its output')
      await server.logged(/^a$/)
    },
  },
  {
    number: 32,
    group: 'B',
    fault: 'a kid accepts a connection but reports 0',
    inject: 'a kid that then drops the connection',
    needs: ['perl'],
    async run(testBed) {
      const server = await serveScripted(testBed, ['say idle 1; order; take; answer 0 0; exit'])
      // One of these clients gets that kid. The kernel does not reveal which process accepted.
      const outcomes = []
      for (let i = 0; i < 4; i++) outcomes.push(await server.client().ended)
      const failedCount = outcomes.filter((end) => end !== 'ok').length
      testBed.expectFailures(failedCount, 'the parent cannot see which process accepts')
      assert.ok(failedCount <= 1, outcomes.join())
      await server.waitForEvent('gone', ({ kid }) => kid === 1)
    },
  },
  {
    number: 33,
    group: 'B',
    part: 'not allowed',
    fault: 'a kid requests a server shutdown',
    inject: 'shutdown now, sent repeatedly, with kidShutdown off',
    needs: ['perl'],
    async run(testBed) {
      const script = `say idle 1; write ${toHex('shutdown now\n')} 50; linger`
      const server = await serveScripted(testBed, [script], {
        kidShutdown: 'off',
        acceptTimeout: 500,
      })
      await server.logged(/asks the server to stop.*, which kids may not/)
      await sendClientsUntilKilled(server, 1, /^accept timeout: /)
    },
  },
  {
    number: 33,
    group: 'B',
    part: 'allowed',
    fault: 'a kid requests a server shutdown',
    inject: 'shutdown graceful, from a kid that runs as the same user as the parent',
    needs: ['perl'],
    async run(testBed) {
      const script = 'sleep 1000; say idle 1; say shutdown graceful; exit'
      const server = testBed.launch({
        options: { ...scriptedKidOptions(testBed, [script]), kids: 2 },
        allowedExits: [0],
      })
      assert.equal(await server.ended, 0)
    },
  },
  {
    number: 35,
    group: 'B',
    fault: 'JSON with prototype pollution or extreme nesting',
    inject: 'in labels, which are text, and as log records, which are JSON',
    needs: ['perl'],
    quick: true,
    async run(testBed) {
      const records = [pollutingRecord, deeplyNestedRecord, deeplyNestedRecord.slice(0, 9_000)]
      const script = [
        'say idle 1; order; take; answer 0 1; say label 1 {"__proto__":{"held":-9}}',
        ...records.map((text) => `stderr ${toHex(`${text}\n`)}`),
        'serve; say done 1 1; linger',
      ]
      const server = await testBed.serve({
        ...scriptedKidOptions(testBed, [script.join('; ')]),
        kids: 1,
      })
      assert.equal(await server.client().ended, 'ok')
      const { kids } = await server.waitForStatus(
        ({ counters }) => counters.done === 1,
        'the connection to end',
      )
      await server.logged(/^m$/)
      await signal(kids[0]?.pid as number, 'SIGKILL')
      await server.waitForEvent('idle', () => true, 2)
      const pollutedLines = server.log.filter((line) => 'polluted' in line)
      assert.deepEqual(pollutedLines, [], 'no log record is polluted')
    },
  },
  {
    number: 36,
    group: 'B',
    fault: 'a kid sends file descriptors',
    inject: 'sendmsg with SCM_RIGHTS on all its fds, which are pipes and cannot carry any',
    needs: ['python3'],
    quick: true,
    skipColumns: { upgrade: 'it counts descriptors' },
    async run(testBed) {
      const server = await testBed.serve({
        ...foreignKidOptions('python3', 'sends-descriptors.py'),
        kids: 1,
      })
      const before = (await server.status()).descriptors
      await server.logged(/^refused by 3$/)
      assert.equal(await server.client().ended, 'ok')
      const { descriptors } = await server.status()
      assert.ok(descriptors <= before, `${descriptors} descriptors, ${before} before`)
    },
  },
]

export const hostileLineRows: readonly Row[] = baseRows.map((row) => ({
  ...row,
  skipColumns: { ...row.skipColumns, ...skipForForeignKids, ...skipReload },
}))
