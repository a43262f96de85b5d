// A Socket.IO server as in its tutorial, with the cluster adapter. With the argument "graceful", it
// closes itself on SIGTERM.

import { createServer } from 'node:http'
import { createAdapter } from '@socket.io/cluster-adapter'
import { Server } from 'socket.io'

const page = '<!doctype html><title>chat</title><script src="/socket.io/socket.io.js"></script>'
const server = createServer((_, response) => {
  response.setHeader('Content-Type', 'text/html').end(page)
})
const io = new Server(server)
io.adapter(createAdapter())
io.on('connection', (socket) => {
  socket.on('echo', (text, answer) => answer({ text, pid: process.pid }))
  socket.on('shout', (text) => io.emit('shouted', text))
})
if (process.argv[2] === 'graceful') process.on('SIGTERM', () => io.close(() => process.exit()))
server.listen(0, '127.0.0.1')
