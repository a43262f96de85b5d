// On SIGTERM the primary signals its workers, which have no handler. It replaces any other exit.
const { createServer } = require('node:http')
const throng = require('throng')

throng({
  count: 2,
  worker: () => createServer(require('./answer.cjs')).listen(process.env.PORT, '127.0.0.1'),
})
