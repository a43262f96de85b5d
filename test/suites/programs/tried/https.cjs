// An HTTPS server.
const { readFileSync } = require('node:fs')
const pem = readFileSync('localhost.pem')
require('node:https')
  .createServer({ key: pem, cert: pem }, require('./answer.cjs'))
  .listen(process.env.PORT)
