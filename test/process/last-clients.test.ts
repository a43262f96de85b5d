/** Clients that connect during a stop are served or refused, but never reset. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { portOf } from '../clients/tcp.js'
import { within } from '../harness/processes.js'
import { fixture, handler, withServer } from '../harness/served.js'

withServer(
  'stop: a client that connects meanwhile is served or refused, never reset',
  { ...handler('waits-for-words'), kids: 2, mayLog: [/^overload/] },
  async (t, served) => {
    const visitors = spawn(process.execPath, [fixture('visitors.mjs'), `${portOf(served)}`])
    t.teardown(() => visitors.kill('SIGKILL'))
    const lines = createInterface(visitors.stdout)[Symbol.asyncIterator]()
    const exit = once(visitors, 'exit')
    await within(lines.next(), 'clients to be answered')
    await served.server.stop()
    const { value } = await within(lines.next(), 'the last clients')
    t.strictSame(Object.keys(JSON.parse(value)).sort(), ['answered', 'not connected, ECONNREFUSED'])
    await exit
  },
)
