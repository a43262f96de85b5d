/** Group E: clients and handlers that misbehave where the handler blocks. Each harms one connection, and the kid goes on. */

import assert from 'node:assert/strict'
import { fileURLToPath } from 'node:url'
import type { Asked } from '../asked.js'
import { sameKids } from '../reasons.js'
import type { BuiltRow, Row } from '../row.js'
import type { Server } from '../server.js'

const handler = fileURLToPath(new URL('../blocking-handler.js', import.meta.url))

interface Fault {
  readonly part: string
  readonly inject: string
  /** What the client asks of the handler. */
  readonly asks: string
  /** What the client does then. */
  readonly does?: (client: Asked, server: Server) => unknown
  /** How the log calls it; without it, the client is served. */
  readonly log?: RegExp
}

const faults: readonly Fault[] = [
  {
    part: 'a client closes while it is read from',
    inject: 'an end after 4 of 20 bytes',
    asks: 'exactly',
    does: (client) => {
      client.say('half')
      client.socket.end()
    },
    log: /closed its side after 4 of 20 bytes/,
  },
  {
    part: 'a client ends its side and waits for its answer',
    inject: 'a half-close',
    asks: 'listen',
    does: (client) => client.socket.end(),
  },
  {
    part: 'a client resets while it is written to',
    inject: 'a reset after the first bytes of a gigabyte',
    asks: 'flood',
    does: async (client) => {
      await client.answered
      client.socket.resetAndDestroy()
    },
    log: /writing to the client failed: (EPIPE|ECONNRESET)/,
  },
  {
    part: 'a client sends a byte at a time',
    inject: '20 bytes, 10 ms apart',
    asks: 'exactly',
    does: async (client) => {
      client.socket.setNoDelay()
      for (let i = 0; i < 20; i++) {
        client.say('x')
        await new Promise((resolve) => setTimeout(resolve, 10))
      }
    },
  },
  {
    part: 'a client is silent, and the handler reads for ever',
    inject: 'a timeout of 200 ms',
    asks: 'silent',
    log: /nothing for 200 ms/,
  },
  { part: 'the handler throws', inject: 'an error', asks: 'throw', log: /^the handler failed/ },
  {
    part: 'the handler uses a connection after its end',
    inject: 'a write to the one before',
    asks: 'stale',
    log: /^the handler failed/,
  },
]

export const blockingHandlers: readonly Row[] = faults.map(
  ({ part, inject, asks, does, log }): BuiltRow => ({
    number: 117,
    group: 'E',
    fault: 'something goes wrong while a handler blocks',
    part,
    inject,
    without: {
      ...sameKids,
      TLS: 'TLS in Node.js needs the event loop',
      program: 'programs of Node.js do not block so',
    },
    async run(bed) {
      const server = await bed.serve({ handler, blocking: 'on', kids: 1, logLevel: 'debug' })
      assert.equal(await server.client().ended, 'ok')
      const client = server.client(asks)
      await does?.(client, server)
      const end = await client.ended
      if (log === undefined) assert.equal(end, 'ok')
      else {
        assert.notEqual(end, 'ok')
        bed.excuse(1, 'it is at fault, or its handler is')
        await server.logged(log)
      }
      assert.equal(await server.client().ended, 'ok')
      assert.equal((await server.status()).counters.deaths, 0)
    },
  }),
)
