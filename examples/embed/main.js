// Uses preforkd as a library. Run it with: node examples/embed/main.js
// It serves the echo handler on a free port, connects to it three times, prints the events and
// then stops.

import { once } from 'node:events'
import { connect } from 'node:net'
import { createPreforker } from 'preforkd'

const connections = 3

const server = createPreforker({
  handler: new URL('../echo/handler.js', import.meta.url),
  listen: '127.0.0.1:0',
  kids: 2,
  logLevel: 'warn',
})

server.on('idle', ({ kid }) => console.log(`kid ${kid} is up`))
server.on('order', ({ kid, count }) => console.log(`kid ${kid} is told to accept ${count}`))
server.on('done', ({ kid, count }) => console.log(`kid ${kid} has finished ${count}`))
server.on('gone', ({ kid, code }) => console.log(`kid ${kid} ended with code ${code}`))

// Emitted after every iteration of the parent's event loop in which something happened, so keep
// this listener fast.
server.on('round', () => {
  if (server.status().counters.done >= connections) server.stop()
})

await server.start()
const port = Number(server.address?.port)
for (let i = 0; i < connections; i++) {
  const client = connect(port, '127.0.0.1')
  const [greeting] = await once(client.setEncoding('utf8'), 'data')
  console.log(`the client reads: ${greeting.trim().replace(/pid \d+/, 'pid ...')}`)
  client.end()
}

// Resolves when all connections have ended and every kid has exited.
await server.closed
const { accepted, done, lost } = server.status().counters
console.log(`${accepted} accepted, ${done} done, ${lost} lost`)
