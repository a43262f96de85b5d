/** Clients that connect during a stop are served or refused, but never reset. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { portOf } from '../../support/clients/tcp.js'
import { withTimeout } from '../../support/harness/processes.js'
import { fixture, handlerOptions, withServer } from '../../support/harness/test-server.js'

withServer(
  'stop: a client that connects meanwhile is served or refused, never reset',
  { ...handlerOptions('waits-for-words'), kids: 2, mayLog: [/^overload/] },
  async (t, served) => {
    const clients = spawn(process.execPath, [fixture('visitors.mjs'), `${portOf(served)}`])
    t.teardown(() => clients.kill('SIGKILL'))
    const lines = createInterface(clients.stdout)[Symbol.asyncIterator]()
    const exit = once(clients, 'exit')
    await withTimeout(lines.next(), 'clients to be answered')
    await served.server.stop()
    const { value } = await withTimeout(lines.next(), 'the last clients')
    t.strictSame(Object.keys(JSON.parse(value)).sort(), ['answered', 'not connected, ECONNREFUSED'])
    await exit
  },
)
