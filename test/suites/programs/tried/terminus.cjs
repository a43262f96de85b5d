// A server that shuts down gracefully with terminus.
const { createServer } = require('node:http')
const { createTerminus } = require('@godaddy/terminus')
const server = createServer((_request, response) => setTimeout(() => response.end('served'), 5))
createTerminus(server, { signal: 'SIGTERM', timeout: 5_000, onSignal: async () => {} })
server.listen(process.env.PORT)
