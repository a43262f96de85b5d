// Probes its port, listens, closes a second later, and listens again.
const { createServer } = require('node:http')
// Disable keep-alive: close() ends idle connections, which can race with a request in plain Node.js
// too.
const server = createServer((_request, response) =>
  response.setHeader('Connection', 'close').end('served'),
)
const probe = createServer().listen(process.env.PORT, () => probe.close(() => listen()))
function listen() {
  server.listen(process.env.PORT)
}
setTimeout(() => server.close(listen), 1_000)
