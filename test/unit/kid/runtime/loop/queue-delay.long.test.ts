/** QueueDelay counts waits behind other requests, but not short waits or waits for a CPU. */

import { existsSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { Worker } from 'node:worker_threads'
import { test } from 'tap'
import { type KidIo, systemIo } from '../../../../../src/kid/runtime/loop/kid-io.js'
import { QueueDelay } from '../../../../../src/kid/runtime/loop/queue-delay.js'
import { CpuWait } from '../../../../../src/system/processes/cpu-wait.js'

/** How long to keep trying to provoke a wait for a CPU. */
const timeoutMs = 20_000

/** A QueueDelay whose sockets received their data `received()` ms ago. */
function createQueueDelay(
  received: () => number,
  world: Partial<KidIo> = { now: () => 0, cpuWaitMs: () => 0, timeScale: 1 },
): QueueDelay {
  return new QueueDelay({
    ...systemIo,
    ...world,
    tcpAgesOf: () => ({ msSinceSent: 0, msSinceReceived: received() }),
  })
}

test('QueueDelay: a request counts as delayed if its data arrived well before it started', async (t) => {
  let age = 0
  const queueDelay = createQueueDelay(() => age)
  queueDelay.measureWaitMs(0, 0)
  for (const [now, ageMs, hasWaited] of [
    [10, 3, false],
    [20, 40, true],
    [20.5, 40, false],
    [40, 40, true],
    [30, 1, false],
  ] as const) {
    age = ageMs
    t.equal(queueDelay.measureWaitMs(0, now) > 0, hasWaited, `at ${now} ms, after ${ageMs} ms`)
  }
})

test('QueueDelay: reports waits at intervals, until the parent sends `room`', async (t) => {
  const queueDelay = createQueueDelay(() => 0)
  t.ok(queueDelay.mayReportWait(0))
  t.notOk(queueDelay.mayReportWait(50))
  t.ok(queueDelay.mayReportWait(150))
  queueDelay.onFreeSlotNotice()
  t.ok(queueDelay.othersHaveFreeSlots)
  t.notOk(queueDelay.mayReportWait(1_000))
})

const skipReason = existsSync('/proc/self/schedstat')
  ? false
  : 'this kernel has no /proc/self/schedstat'

test('QueueDelay: time spent waiting for a CPU does not count', { skip: skipReason }, async (t) => {
  const spinScript = 'for (;;) {}'
  const threads = Array.from({ length: 4 * availableParallelism() }, () => {
    return new Worker(spinScript, { eval: true })
  })
  t.teardown(() => Promise.all(threads.map((thread) => thread.terminate())))
  const cpuWaitMs = new CpuWait()
  const end = performance.now() + timeoutMs
  let longCalls = 0
  while (longCalls < 5 && performance.now() < end) {
    let tookMs = 0
    const queueDelay = createQueueDelay(() => tookMs, { timeScale: 1 })
    queueDelay.measureWaitMs(0, performance.now())
    // Read between QueueDelay's two samples, so that it never sees less CPU wait than this test.
    const waitedBefore = cpuWaitMs.totalMs
    const startedAt = performance.now()
    // Spin for slightly longer than the measurement interval.
    while (performance.now() - startedAt < 1.5);
    tookMs = performance.now() - startedAt
    const waitedMs = cpuWaitMs.totalMs - waitedBefore
    const delayMs = queueDelay.measureWaitMs(0, performance.now())
    // A hypervisor may also stall this thread, which is not under test.
    if (tookMs < 12 || tookMs - waitedMs > 3) continue
    longCalls++
    t.equal(
      delayMs,
      0,
      `after ${tookMs.toFixed(1)} ms, ${waitedMs.toFixed(1)} of them waiting for a CPU`,
    )
  }
  t.equal(longCalls, 5, 'five turns had to wait for a CPU')
})
