/** Tests the CPU monitor, which excuses waits in the end-to-end user test. */

import { test } from 'tap'
import { now } from '../../support/clients/http.js'
import { TestProcess } from '../../support/harness/test-process.js'
import { CpuMonitor } from './cpu-monitor.js'

test('CpuMonitor: includes the time since its last sample, which may be seconds on a busy machine', async (t) => {
  const monitor = new CpuMonitor()
  const startedAt = now()
  const source = 'console.log("started"); setInterval(() => {}, 1e6)'
  const program = new TestProcess([process.execPath, '-e', source])
  t.teardown(async () => {
    monitor.stop()
    await program.signalAndWait('SIGKILL')
  })
  await program.waitForOutput('started')
  // No timer fires between these two calls, so the CPU time of the start is in no sample yet.
  monitor.watch(program.pid)
  t.match(monitor.describeProcess(program.pid, startedAt, now()), /ran for [1-9]/)
})
