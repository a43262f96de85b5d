/** Tests the CPU monitor, which excuses waits in the end-to-end user test. */

import { test } from 'tap'
import { now } from '../clients/http.js'
import { hold } from '../harness/processes.js'
import { Started } from '../harness/started.js'
import { Cores } from './cores.js'

test('CpuMonitor: includes the time since its last sample, which may be seconds on a busy machine', async (t) => {
  const cores = new Cores()
  const busy = new Started([process.execPath, '-e', 'console.log("spins"); for (;;);'])
  t.teardown(async () => {
    cores.stop()
    await busy.endBy('SIGKILL')
  })
  await busy.prints('spins')
  cores.watch(busy.pid)
  // No timer fires while the event loop is blocked.
  const from = now()
  hold(20)
  t.match(cores.didOf(busy.pid, from, now()), /ran for [1-9]/)
})
