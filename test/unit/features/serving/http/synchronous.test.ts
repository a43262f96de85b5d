/** A request that the app answers at once takes the short path, on every Node.js release. */

import type { RequestListener } from 'node:http'
import { test } from 'tap'
import { rawGet } from '../../../../support/clients/raw-http.js'
import { waitUntil } from '../../../../support/harness/processes.js'
import { serve } from './test-server.js'

test('HTTP: a response that is flushed synchronously frees its slot in the same call', async (t) => {
  const bodies = { '/small': 'done', '/large': Buffer.alloc(64 * 1024 * 1024) }
  for (const [path, slotsInUse] of [
    ['/small', 0],
    ['/large', 1],
  ] as const) {
    let seen: number | undefined
    const app: RequestListener = (_, response) => {
      // Queued first, so it runs before the response's `finish` event.
      process.nextTick(() => {
        seen = server.book.activeConnectionCount
        response.destroy()
      })
      response.end(bodies[path])
    }
    const server = await serve(t, app)
    server.client(rawGet(path))
    await waitUntil(() => seen !== undefined, 'the request')
    t.equal(seen, slotsInUse, path)
  }
})
