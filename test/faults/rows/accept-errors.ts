/** Group D: accept() fails in kids. */

import assert from 'node:assert/strict'
import { pass } from '../../harness/processes.js'
import type { Bed } from '../bed.js'
import { sameKids } from '../reasons.js'
import type { Row } from '../row.js'
import { limitDescriptors } from '../shortage.js'
import { tamper, tampered } from '../strace.js'

/** Errors of accept(2) that affect only one connection, or that just call for a retry. */
const harmless = [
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
const lasting = 2_000

/**
 * Makes accept fail three times in each kid. All clients must still be served, and no kid may be
 * killed.
 */
async function withstands(bed: Bed, error: string): Promise<void> {
  const { prefix, trace } = tampered(bed, `accept4:error=${error}:when=1..3`)
  const server = await bed.serve({ kids: 2 }, { prefix })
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
async function waitsOut(bed: Bed, error: string, said: RegExp): Promise<void> {
  const server = await bed.serve({ kids: 2 })
  const tampering = await Promise.all(
    server.kids.map((pid) => tamper(bed, pid, `accept4:error=${error}`)),
  )
  const client = server.client()
  const asked = performance.now()
  try {
    await server.logged(said)
    await pass(lasting)
    const calls = tampering.reduce((sum, trace) => sum + trace.lines().length, 0)
    const took = performance.now() - asked
    const { counters } = await server.status()
    assert.deepEqual(counters.kills, {})
    assert.equal(counters.deaths, 0)
    // Each kid may get ten orders per second, plus ten before the backoff peaks. Each order that
    // strace makes late allows one more.
    const most = 2 * (10 * (took / 1_000) + 10) + counters.late
    assert.ok(calls <= most, `${calls} calls in ${took} ms, ${counters.late} answers late`)
    assert.equal(server.lines(said).length, 1, 'logged exactly once')
  } finally {
    for (const trace of tampering) await trace.stop()
  }
  const begun = performance.now()
  assert.equal(await client.ended, 'ok')
  bed.figures['served again after'] = performance.now() - begun
}

export const acceptErrors: readonly Row[] = [
  {
    number: 43,
    group: 'D',
    part: 'once',
    fault: 'accept fails with EAGAIN, as if another process had won the race',
    inject: 'strace: EAGAIN for the first three accepts of each kid',
    needs: ['strace'],
    quick: true,
    without: sameKids,
    run: (bed) => withstands(bed, 'EAGAIN'),
  },
  {
    number: 43,
    group: 'D',
    part: 'persistent',
    fault: 'accept fails with EAGAIN, as if another process had won the race',
    inject: 'strace: EAGAIN for every accept of every kid, for 2 s',
    needs: ['strace'],
    without: sameKids,
    run: (bed) => waitsOut(bed, 'EAGAIN', /no kid finds one to accept$/),
  },
  ...harmless.map(
    (error): Row => ({
      number: 44,
      group: 'D',
      part: error,
      fault: 'accept fails because of a single connection',
      inject: `strace: ${error} for the first three accepts of each kid`,
      needs: ['strace'],
      without: sameKids,
      run: (bed) => withstands(bed, error),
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
    async run(bed) {
      const server = await bed.serve({ kids: 2, pick: 'fair' })
      const victim = server.kids[0] as number
      limitDescriptors(victim)
      for (let i = 0; i < 4; i++) assert.equal(await server.client().ended, 'ok')
      await server.event('gone', ({ pid }) => pid === victim)
      await server.event('idle', () => true, 3)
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
    async run(bed) {
      const { prefix } = tampered(bed, 'accept4:error=EMFILE:when=3')
      const server = await bed.serve({ kids: 2 }, { prefix })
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
      without: sameKids,
      run: (bed) => waitsOut(bed, error, new RegExp(`^accepting at .* fails with ${error}`)),
    }),
  ),
]
