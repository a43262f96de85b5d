// A program that calls listen() itself, for HTTP and WebSockets, optionally with TLS.
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import { WebSocketServer } from 'ws'
import { recordAccept, serve, writeJournal } from './work.mjs'

const [, , port, pem] = process.argv
const server =
  pem === undefined
    ? createServer(serve)
    : createSecureServer({ key: readFileSync(pem), cert: readFileSync(pem) }, serve)
server.prependListener('connection', recordAccept)
const sockets = new WebSocketServer({ server })
sockets.on('connection', (socket) => {
  socket.on('error', () => {})
  socket.on('message', (text) => {
    // After its close frame, the socket can no longer answer.
    if (socket.readyState !== socket.OPEN) return
    writeJournal('hears', Number(text))
    socket.send(String(text))
  })
})
server.listen(Number(port), '127.0.0.1')
// Otherwise Node.js would drop the WebSockets without a close frame.
process.on('SIGTERM', () => {
  for (const socket of sockets.clients) socket.close(1001, 'the server ends')
  server.close(() => process.exit(0))
})
