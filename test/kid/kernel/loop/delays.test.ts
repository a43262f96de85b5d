/** QueueDelay counts waits behind other requests, but not short waits or waits for a CPU. */

import { existsSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { Worker } from 'node:worker_threads'
import t from 'tap'
import { Delays } from '../../../../src/kid/kernel/loop/delays.js'
import { realWorld, type World } from '../../../../src/kid/kernel/loop/world.js'
import { CoreWait } from '../../../../src/system/processes/core-wait.js'

/** How long to keep trying to provoke a wait for a CPU. */
const patience = 20_000

/** A QueueDelay whose sockets received their data `received()` ms ago. */
function delaysWith(
  received: () => number,
  world: Partial<World> = { now: () => 0, coreWait: () => 0 },
): Delays {
  return new Delays({ ...realWorld, ...world, agesOf: () => ({ sent: 0, received: received() }) })
}

t.test('QueueDelay: a request has waited if its data arrived a while ago', async (t) => {
  let age = 0
  const delays = delaysWith(() => age)
  delays.of(0, 0)
  for (const [now, given, waits] of [
    [10, 3, false],
    [20, 40, true],
    [20.5, 40, false],
    [40, 40, true],
    [30, 1, false],
  ] as const) {
    age = given
    t.equal(delays.of(0, now) > 0, waits, `at ${now} ms, after ${given} ms`)
  }
})

t.test('QueueDelay: prompts the parent at intervals until it sends room', async (t) => {
  const delays = delaysWith(() => 0)
  t.ok(delays.mayAsk(0))
  t.notOk(delays.mayAsk(50))
  t.ok(delays.mayAsk(150))
  delays.room()
  t.ok(delays.haveOthersRoom)
  t.notOk(delays.mayAsk(1_000))
})

const untold = existsSync('/proc/self/schedstat')
  ? false
  : 'this kernel has no /proc/self/schedstat'

t.test('QueueDelay: time spent waiting for a CPU does not count', { skip: untold }, async (t) => {
  const spin = 'for (;;) {}'
  const threads = Array.from({ length: 4 * availableParallelism() }, () => {
    return new Worker(spin, { eval: true })
  })
  t.teardown(() => Promise.all(threads.map((thread) => thread.terminate())))
  const coreWait = new CoreWait()
  const end = performance.now() + patience
  let longCalls = 0
  while (longCalls < 5 && performance.now() < end) {
    let took = 0
    const delays = delaysWith(() => took, {})
    delays.of(0, performance.now())
    // Read between QueueDelay's two samples, so that it never sees less CPU wait than this test.
    const waitedBefore = coreWait.total
    const begun = performance.now()
    // Spin for slightly longer than the measurement interval.
    while (performance.now() - begun < 1.5);
    took = performance.now() - begun
    const waited = coreWait.total - waitedBefore
    const delay = delays.of(0, performance.now())
    // A hypervisor may also stall this thread, which is not under test.
    if (took < 12 || took - waited > 3) continue
    longCalls++
    t.equal(delay, 0, `after ${took.toFixed(1)} ms, ${waited.toFixed(1)} of them waiting for a CPU`)
  }
  t.equal(longCalls, 5, 'five turns had to wait for a CPU')
})
