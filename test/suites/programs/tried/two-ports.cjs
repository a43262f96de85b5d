// Listens on one port, and on a second port 200 ms later.
const { createServer } = require('node:http')
const answer = require('./answer.cjs')
createServer(answer).listen(process.env.PORT)
setTimeout(() => createServer(answer).listen(Number(process.env.PORT) + 1), 200)
