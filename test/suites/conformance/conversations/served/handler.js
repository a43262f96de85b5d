// Every kind of handler. $SERVE selects one.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createSecureServer, createServer } from 'node:http2'
import { fileURLToPath } from 'node:url'
import {
  idLength,
  respondBlocking,
  respondHttp,
  respondRaw,
  respondScgi,
  scgiHead,
} from './respond.js'

export { teardown } from './shutdown.js'

const program = fileURLToPath(new URL('program.js', import.meta.url))

export default {
  async: respondRaw,
  callbacks: (socket) => void respondRaw(socket).catch((error) => socket.destroy(error)),
  async child(socket) {
    await once(spawn(process.execPath, [program], { stdio: [socket, socket, 'ignore'] }), 'exit')
    socket.end()
  },
  http: respondHttp,
  http2: createServer(respondHttp),
  'secure http2': createSecureServer({}, respondHttp),
  scgi: respondScgi,
  blocking: (connection) =>
    respondBlocking(connection.readExactly(idLength), {
      read: (most) => connection.read(most),
      write: (data) => connection.write(data),
    }),
  'blocking scgi'(env, _size, input, output) {
    output.write(scgiHead)
    respondBlocking(env.REQUEST_URI.slice(1), {
      read: (most) => input.read(most),
      write: (data) => output.write(data),
      flush: () => output.flush(),
    })
  },
}[process.env.SERVE]
