// An HTTP server without any signal handling.
require('node:http').createServer(require('./answer.cjs')).listen(process.env.PORT)
