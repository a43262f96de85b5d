// A connection handler: one request per connection, which holds its slot until it closes.
import { createServer } from 'node:http'
import { recordAccept, serve, writeJournal } from './work.mjs'

const server = createServer(serve)

export default async function handle(socket) {
  recordAccept(socket)
  server.emit('connection', socket)
  const { remotePort } = socket
  // `close` also fires after an error, such as a client that has disconnected.
  await new Promise((resolve) => socket.once('close', resolve))
  writeJournal('closed', remotePort)
}
