// A server that shuts down gracefully with http-terminator.
const { createServer } = require('node:http')
const { createHttpTerminator } = require('http-terminator')
const server = createServer((_request, response) => setTimeout(() => response.end('served'), 5))
const terminator = createHttpTerminator({ server: server.listen(process.env.PORT) })
process.on('SIGTERM', () => terminator.terminate().then(() => process.exit(0)))
