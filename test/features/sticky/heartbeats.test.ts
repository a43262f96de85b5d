/** A draining kid does not wait for the timers that Socket.IO runs for each client. */

import { once } from 'node:events'
import { createServer, get } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import timers from 'node:timers'
import { Server } from 'socket.io'
import t from 'tap'
import { engineIoTimers, findEngineIoSession } from '../../../src/features/sticky/kid/protocols.js'
import { replaceProperties } from '../../harness/replace.js'

t.test("engineIoTimers: matches the real Socket.IO's timers, up to the last poll", async (t) => {
  // The delays are unique, and tell the timers apart.
  const delays = { pingInterval: 600_001, pingTimeout: 600_002, connectTimeout: 600_003 }
  const lastPollMs = 600_004
  const callbacks = new Map<number, () => void>()
  const { setTimeout: setRealTimeout } = timers
  const recordTimer = (callback: () => void, delayMs: number, ...args: []) => {
    callbacks.set(delayMs, callback)
    return setRealTimeout(callback, delayMs, ...args).unref()
  }
  for (const owner of [globalThis, timers]) replaceProperties(t, owner, { setTimeout: recordTimer })

  const server = createServer()
  const io = new Server(server, { ...delays, serveClient: false })
  t.teardown(() => io.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const connected = once(io.engine, 'connection')
  const url = `http://127.0.0.1:${port}/socket.io/?EIO=4&transport=polling`
  const [response] = await once(get(url, { agent: false }), 'response')
  const [client] = await connected
  t.equal(findEngineIoSession(await text(response))?.id, client.id)

  callbacks.get(delays.pingInterval)?.()
  // Between two polls, Engine.IO waits for another one to deliver its close packet.
  client.transport.closeTimeout = lastPollMs
  client.transport.close()
  for (const [name, delayMs] of Object.entries({ ...delays, lastPollMs }))
    t.match(String(callbacks.get(delayMs)), engineIoTimers, name)
  t.notOk(engineIoTimers.test('() => save("ping", closeTimeout)'), "an app's timer is waited for")
})
