/**
 * Group E: misbehaving clients and handlers in blocking mode. Each fault affects one connection,
 * and the kid survives.
 */

import assert from 'node:assert/strict'
import { fileURLToPath } from 'node:url'
import type { FaultClient } from '../fault-client.js'
import type { Row, RunnableRow } from '../row.js'
import type { Server } from '../server.js'
import { skipReload } from '../skip-reasons.js'

const handler = fileURLToPath(new URL('../blocking-handler.js', import.meta.url))

interface Fault {
  readonly part: string
  readonly inject: string
  /** The command that the client sends to the handler. */
  readonly command: string
  /** What the client does next. */
  readonly clientAction?: (client: FaultClient, server: Server) => unknown
  /** The expected log line. If absent, the client must be served. */
  readonly log?: RegExp
}

const faults: readonly Fault[] = [
  {
    part: 'a client closes during a read',
    inject: 'EOF after 4 of 20 bytes',
    command: 'exactly',
    clientAction: (client) => {
      client.send('half')
      client.socket.end()
    },
    log: /closed its side after 4 of 20 bytes/,
  },
  {
    part: 'a client half-closes and waits for the response',
    inject: 'a half-close',
    command: 'listen',
    clientAction: (client) => client.socket.end(),
  },
  {
    part: 'a client resets during a write',
    inject: 'a reset after the first bytes of a gigabyte',
    command: 'flood',
    clientAction: async (client) => {
      await client.answered
      client.socket.resetAndDestroy()
    },
    log: /writing to the client failed: (EPIPE|ECONNRESET)/,
  },
  {
    part: 'a client sends a byte at a time',
    inject: '20 bytes, 10 ms apart',
    command: 'exactly',
    clientAction: async (client) => {
      client.socket.setNoDelay()
      for (let i = 0; i < 20; i++) {
        client.send('x')
        await new Promise((resolve) => setTimeout(resolve, 10))
      }
    },
  },
  {
    part: 'a client sends nothing while the handler reads',
    inject: 'a timeout of 200 ms',
    command: 'silent',
    log: /nothing for 200 ms/,
  },
  { part: 'the handler throws', inject: 'an error', command: 'throw', log: /^the handler failed/ },
  {
    part: 'the handler uses a closed connection',
    inject: 'a write to the previous connection',
    command: 'stale',
    log: /^the handler failed/,
  },
]

export const blockingHandlerRows: readonly Row[] = faults.map(
  ({ part, inject, command, clientAction, log }): RunnableRow => ({
    number: 117,
    group: 'E',
    fault: 'a connection fails in a blocking handler',
    part,
    inject,
    skipColumns: {
      ...skipReload,
      TLS: 'TLS in Node.js needs the event loop',
      program: 'Node.js programs do not use blocking mode',
    },
    async run(testBed) {
      const server = await testBed.serve({ handler, blocking: 'on', kids: 1, logLevel: 'debug' })
      assert.equal(await server.client().ended, 'ok')
      const client = server.client(command)
      await clientAction?.(client, server)
      const end = await client.ended
      if (log === undefined) assert.equal(end, 'ok')
      else {
        assert.notEqual(end, 'ok')
        testBed.expectFailures(1, 'the client or its handler is at fault')
        await server.logged(log)
      }
      assert.equal(await server.client().ended, 'ok')
      assert.equal((await server.status()).counters.deaths, 0)
    },
  }),
)
