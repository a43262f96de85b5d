// A server that shuts down gracefully with the stoppable package.
const { createServer } = require('node:http')
const stoppable = require('stoppable')
const server = createServer((_request, response) => setTimeout(() => response.end('served'), 5))
stoppable(server, 5_000).listen(process.env.PORT)
process.on('SIGTERM', () => server.stop(() => process.exit(0)))
