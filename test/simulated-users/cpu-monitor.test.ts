/** Tests the CPU monitor, which excuses waits in the end-to-end user test. */

import { test } from 'tap'
import { now } from '../clients/http.js'
import { blockEventLoop } from '../harness/processes.js'
import { TestProcess } from '../harness/test-process.js'
import { CpuMonitor } from './cpu-monitor.js'

test('CpuMonitor: includes the time since its last sample, which may be seconds on a busy machine', async (t) => {
  const monitor = new CpuMonitor()
  const busyProcess = new TestProcess([process.execPath, '-e', 'console.log("spins"); for (;;);'])
  t.teardown(async () => {
    monitor.stop()
    await busyProcess.signalAndWait('SIGKILL')
  })
  await busyProcess.waitForOutput('spins')
  monitor.watch(busyProcess.pid)
  // No timer fires while the event loop is blocked.
  const startedAt = now()
  blockEventLoop(20)
  t.match(monitor.describeProcess(busyProcess.pid, startedAt, now()), /ran for [1-9]/)
})
