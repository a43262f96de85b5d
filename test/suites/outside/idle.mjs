/** An app that logs which side closes an idle connection, and when. */

import { createServer } from 'node:http'

createServer((request, response) => {
  const { socket } = request
  const answeredAt = performance.now()
  socket.once('close', () => {
    const seconds = Math.round((performance.now() - answeredAt) / 1_000)
    const side = socket.readableEnded ? 'proxy' : 'server'
    console.log(`the ${side} closed the idle connection after ${seconds} s`)
  })
  response.end('ok')
}).listen(3000)
