// npx preforkd --messages on --kids 4 --pick fair --protocol http --handler examples/socket.io/handler.js
//
// A Socket.IO chat. Open http://127.0.0.1:8000/ in two browser windows. The clients are served by
// different kids, but still receive each other's messages.

import { createServer } from 'node:http'
import { Server } from 'socket.io'
import { amongKids } from './adapter.js'

const page = `<!doctype html><meta charset="utf-8"><title>chat</title>
<input id="say" autofocus placeholder="say something"><ul id="said"></ul>
<script src="/socket.io/socket.io.js"></script>
<script>
const socket = io()
socket.on('said', (text) => said.append(Object.assign(document.createElement('li'), { textContent: text })))
say.onchange = () => { socket.emit('say', say.value); say.value = '' }
</script>`

const server = createServer((_, response) => {
  response.setHeader('Content-Type', 'text/html')
  response.end(page)
})
export default server

/** @type {Server} */
let io

/** @param {import('preforkd').Kid} kid */
export function setup(kid) {
  io = new Server(server, { adapter: amongKids(kid) })
  io.on('connection', (socket) => {
    socket.on('say', (text) => io.emit('said', `kid ${kid.number}: ${text}`))
    socket.on('count', async (answer) => answer((await io.fetchSockets()).length))
  })
  server.on('upgrade', (_, socket) => {
    // Free the slot. If this kid drains, the client reconnects to another one.
    kid.detach(socket, { status: () => 'chats', terminate: () => socket.end() })
  })
}

/** Notifies the other kids, so that they do not wait for this one to time out. */
export const teardown = () => io.of('/').adapter.close()
