// The smallest app, so that preforkd's own cost shows. POST /mcp creates a session without storing
// it. /memory responds with the heap in use after a garbage collection.

import { createServer } from 'node:http'

const pid = `${process.pid}`
let sessionCount = 0

createServer((request, response) => {
  if (request.url === '/mcp') {
    if (request.headers['mcp-session-id'] === undefined)
      response.setHeader('Mcp-Session-Id', `${pid}-${++sessionCount}`)
    request.resume().on('end', () => response.end(pid))
  } else if (request.url === '/memory') {
    globalThis.gc()
    response.end(JSON.stringify({ pid, ...process.memoryUsage() }))
  } else response.setHeader('Content-Type', 'text/plain').end(pid)
}).listen(0, '127.0.0.1')
