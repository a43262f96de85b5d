/** Group D: accept() fails in kids. */

import assert from 'node:assert/strict'
import { letTimePass } from '../../../support/harness/processes.js'
import { limitDescriptors } from '../fd-limit.js'
import type { Row } from '../row.js'
import { skipReload } from '../skip-reasons.js'
import { injectFromStart, injectIntoProcess } from '../strace.js'
import type { TestBed } from '../test-bed.js'

/** Errors of accept(2) that affect only one connection, or that just call for a retry. */
const transientErrors = [
  'ECONNABORTED',
  'EPROTO',
  'ENETDOWN',
  'ENETUNREACH',
  'EHOSTDOWN',
  'EHOSTUNREACH',
  'ENONET',
  'ENOPROTOOPT',
  'EOPNOTSUPP',
  'EPERM',
  'ETIMEDOUT',
  'EINTR',
] as const

/** How long a persistent fault is observed. */
const faultDurationMs = 2_000

/**
 * Makes accept fail three times in each kid. All clients must still be served, and no kid may be
 * killed.
 */
async function survivesTransientError(testBed: TestBed, error: string): Promise<void> {
  const { prefix, trace } = injectFromStart(testBed, `accept4:error=${error}:when=1..3`)
  const server = await testBed.serve({ kids: 2 }, { prefix })
  const clients = Array.from({ length: 6 }, () => server.client())
  for (const client of clients) assert.equal(await client.ended, 'ok')
  assert.ok(trace.lines().length >= 3, `${trace.lines().length} calls failed`)
  const { counters } = await server.status()
  assert.deepEqual(counters.kills, {})
  assert.equal(counters.deaths, 0)
}

/**
 * Makes accept fail in every kid for two seconds while a client waits. The parent must log it once,
 * must not spin, and must recover.
 */
async function survivesPersistentError(
  testBed: TestBed,
  error: string,
  logPattern: RegExp,
): Promise<void> {
  // strace can make orders late. A late order explains an empty answer, which skips the backoff.
  const server = await testBed.serve({ kids: 2, lateAfter: 'never' })
  const traces = await Promise.all(
    server.kids.map((pid) => injectIntoProcess(testBed, pid, `accept4:error=${error}`)),
  )
  const client = server.client()
  const connectedAt = performance.now()
  try {
    await server.logged(logPattern)
    await letTimePass(faultDurationMs)
    const calls = traces.reduce((sum, trace) => sum + trace.lines().length, 0)
    const elapsedMs = performance.now() - connectedAt
    const { counters } = await server.status()
    assert.deepEqual(counters.kills, {})
    assert.equal(counters.deaths, 0)
    // Each kid may get ten orders per second, plus ten before the backoff peaks.
    const maxCalls = 2 * (10 * (elapsedMs / 1_000) + 10)
    assert.ok(calls <= maxCalls, `${calls} calls in ${elapsedMs} ms`)
    assert.equal(server.lines(logPattern).length, 1, 'logged exactly once')
  } finally {
    for (const trace of traces) await trace.stop()
  }
  const startedAt = performance.now()
  assert.equal(await client.ended, 'ok')
  testBed.figures['served again after'] = performance.now() - startedAt
}

export const acceptErrorRows: readonly Row[] = [
  {
    number: 43,
    group: 'D',
    part: 'once',
    fault: 'accept fails with EAGAIN, as if another process had won the race',
    inject: 'strace: EAGAIN for the first three accepts of each kid',
    needs: ['strace'],
    quick: true,
    skipColumns: skipReload,
    run: (testBed) => survivesTransientError(testBed, 'EAGAIN'),
  },
  {
    number: 43,
    group: 'D',
    part: 'persistent',
    fault: 'accept fails with EAGAIN, as if another process had won the race',
    inject: 'strace: EAGAIN for every accept of every kid, for 2 s',
    needs: ['strace'],
    skipColumns: skipReload,
    run: (testBed) => survivesPersistentError(testBed, 'EAGAIN', /no kid finds one to accept$/),
  },
  ...transientErrors.map(
    (error): Row => ({
      number: 44,
      group: 'D',
      part: error,
      fault: 'accept fails because of a single connection',
      inject: `strace: ${error} for the first three accepts of each kid`,
      needs: ['strace'],
      skipColumns: skipReload,
      run: (testBed) => survivesTransientError(testBed, error),
    }),
  ),
  {
    number: 45,
    group: 'D',
    part: 'EMFILE, real',
    fault: 'a kid runs out of file descriptors',
    inject: 'prlimit --nofile on a live kid',
    needs: ['prlimit'],
    quick: true,
    async run(testBed) {
      const server = await testBed.serve({ kids: 2, pick: 'fair' })
      const victim = server.kids[0] as number
      limitDescriptors(victim)
      for (let i = 0; i < 4; i++) assert.equal(await server.client().ended, 'ok')
      await server.waitForEvent('gone', ({ pid }) => pid === victim)
      await server.waitForEvent('idle', () => true, 3)
      const { counters } = await server.status()
      assert.equal(counters.lost + counters.unanswered, 0)
    },
  },
  {
    number: 45,
    group: 'D',
    part: 'EMFILE, injected',
    fault: 'a kid runs out of file descriptors',
    inject: 'strace: EMFILE for the third accept of each kid',
    needs: ['strace'],
    async run(testBed) {
      const { prefix } = injectFromStart(testBed, 'accept4:error=EMFILE:when=3')
      const server = await testBed.serve({ kids: 2 }, { prefix })
      for (let i = 0; i < 10; i++) assert.equal(await server.client().ended, 'ok')
      assert.ok(server.events('gone').length >= 2, 'at least two kids have exited')
      const { counters } = await server.status()
      assert.deepEqual(counters.kills, {})
      assert.equal(counters.lost + counters.unanswered, 0)
    },
  },
  ...(['ENFILE', 'ENOBUFS', 'ENOMEM'] as const).map(
    (error): Row => ({
      number: error === 'ENFILE' ? 45 : 47,
      group: 'D',
      part: error,
      fault: 'accept fails because the system is out of resources',
      inject: `strace: ${error} for every accept of every kid, for 2 s`,
      needs: ['strace'],
      skipColumns: skipReload,
      run: (testBed) =>
        survivesPersistentError(testBed, error, new RegExp(`^accepting at .* fails with ${error}`)),
    }),
  ),
]
