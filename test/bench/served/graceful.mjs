/** Responds with its pid, and shuts down as most apps do. `/slow` takes `SLOW_MS`. */

import { createServer } from 'node:http'
import { address, reportListening } from './listen.mjs'

const server = createServer((request, response) => {
  const respond = () => response.end(`pid ${process.pid}\n`)
  if (request.url === '/slow') setTimeout(respond, Number(process.env.SLOW_MS))
  else respond()
}).listen(address, reportListening)

// pm2 sends SIGINT.
for (const signal of ['SIGTERM', 'SIGINT'])
  process.on(signal, () => server.close(() => process.exit()))
