/** What excuses a wait in the test of users. */

import { test } from 'tap'
import { now } from '../clients/http.js'
import { hold } from '../harness/processes.js'
import { Started } from '../harness/started.js'
import { Cores } from './cores.js'

test('it knows the time since its last look too: on a busy machine that may be seconds', async (t) => {
  const cores = new Cores()
  const busy = new Started([process.execPath, '-e', 'console.log("spins"); for (;;);'])
  t.teardown(async () => {
    cores.stop()
    await busy.endBy('SIGKILL')
  })
  await busy.prints('spins')
  cores.watch(busy.pid)
  // No timer comes meanwhile.
  const from = now()
  hold(20)
  t.match(cores.didOf(busy.pid, from, now()), /ran for [1-9]/)
})
