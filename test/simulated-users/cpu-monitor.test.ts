/** Tests the CPU monitor, which excuses waits in the end-to-end user test. */

import { test } from 'tap'
import { now } from '../clients/http.js'
import { blockEventLoop } from '../harness/processes.js'
import { TestProcess } from '../harness/test-process.js'
import { CpuMonitor } from './cpu-monitor.js'

test('CpuMonitor: includes the time since its last sample, which may be seconds on a busy machine', async (t) => {
  const monitor = new CpuMonitor()
  const busy = new TestProcess([process.execPath, '-e', 'console.log("spins"); for (;;);'])
  t.teardown(async () => {
    monitor.stop()
    await busy.signalAndWait('SIGKILL')
  })
  await busy.waitForOutput('spins')
  monitor.watch(busy.pid)
  // No timer fires while the event loop is blocked.
  const from = now()
  blockEventLoop(20)
  t.match(monitor.describeProcess(busy.pid, from, now()), /ran for [1-9]/)
})
