// An HTTP server that calls close() on SIGTERM, and exits once it has drained.
const server = require('node:http').createServer(require('./answer.cjs')).listen(process.env.PORT)
process.on('SIGTERM', () => server.close(() => process.exit(0)))
