/** A kid assumes neither that `Promise` nor that the methods of EventEmitter are Node's own. */

import { test } from 'tap'
import { fetchBody, sendRequest } from '../../support/clients/http.js'
import { fixture, startServer } from '../../support/harness/run.js'

for (const [when, flags] of [
  ['by the app', []],
  ['before the kid', ['--require', fixture('patches/foreign.cjs')]],
] as const) {
  test(`a library that patches Node.js, loaded ${when}: requests, slots and SIGTERM work`, async (t) => {
    const run = await startServer(t, [
      '--slots',
      '1',
      ...flags,
      fixture('patches/with-foreign.cjs'),
    ])
    t.equal(await fetchBody(run.address()), 'ok')
    t.equal((await sendRequest(run.address(), '/fails')).status, 500)
    const client = run.client({ send: 'GET /forgets HTTP/1.1\r\nHost: localhost\r\n\r\n' })
    await client.answered
    client.socket.destroy()
    t.equal(await fetchBody(run.address()), 'ok', 'the slot is free again')
    await run.stop(t)
    t.strictSame((run.stdout + run.stderr).match(/first request|signalled/g), [
      'first request',
      'signalled',
    ])
  })
}
