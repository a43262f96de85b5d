/** A write that has fully arrived is run, although its client has closed without reading. */

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { rawPost } from '../../support/clients/raw-http.js'
import { handlerOptions, socketPath, withServer } from '../../support/harness/test-server.js'

function scgiPost(length: number, body: string): string {
  const fields = ['CONTENT_LENGTH', length, 'SCGI', 1, 'REQUEST_METHOD', 'POST', ''].join('\0')
  return `${fields.length}:${fields},${body}`
}

const send = (socket: Socket, text: string) => new Promise((resolve) => socket.write(text, resolve))

for (const [protocol, post] of [
  ['http', rawPost],
  ['scgi', scgiPost],
] as const) {
  let path: string
  withServer(
    `${protocol} on a Unix socket: a POST whose client closes at once is run, also after a wait`,
    (t) => {
      path = socketPath(t)
      return {
        ...handlerOptions('logs-bodies'),
        protocol,
        listen: `unix:${path}`,
        kids: 1,
        slots: 1,
        env: protocol === 'scgi' ? { SCGI: '1' } : {},
      }
    },
    async (t, served) => {
      const open = () => connect(path).on('error', () => {})
      const postAndClose = async (length: number) => {
        const socket = open()
        await send(socket, post(length, 'x'.repeat(length)))
        await once(socket.destroy(), 'close')
      }
      for (const length of [1, 2, 3]) {
        await postAndClose(length)
        await served.logged(new RegExp(`^body of ${length}$`))
      }
      // This request holds the only slot until its body arrives.
      const holder = open()
      await send(holder, post(4, ''))
      await served.logged(/^started$/, 4)
      await postAndClose(5)
      await postAndClose(100_000)
      await once(holder.end('xxxx').resume(), 'close')
      for (const length of [4, 5, 100_000]) await served.logged(new RegExp(`^body of ${length}$`))
      t.equal(served.counters.skipped, 0)
    },
  )
}
