// A WebSocket echo server, plus event streams and plain HTTP. Closes all cleanly on SIGTERM.
const { createServer } = require('node:http')
const { WebSocketServer } = require('ws')
const answer = require('./answer.cjs')
const streams = new Set()
const server = createServer((request, response) => {
  if (request.url !== '/events') return answer(request, response)
  const timer = setInterval(() => response.write('data: served\n\n'), 20)
  streams.add(response.writeHead(200, { 'Content-Type': 'text/event-stream' }))
  response.once('close', () => {
    clearInterval(timer)
    streams.delete(response)
  })
  response.write('data: served\n\n')
}).listen(process.env.PORT)
const sockets = new WebSocketServer({ server })
sockets.on('connection', (socket) => {
  socket.on('message', (message, isBinary) => socket.send(message, { binary: isBinary }))
})
process.on('SIGTERM', () => {
  for (const client of sockets.clients) client.close(1001, 'the server ends')
  for (const stream of streams) stream.end()
  server.close(() => process.exit(0))
})
