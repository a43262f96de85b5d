// Listens on the same port at both 127.0.0.1 and ::1.
const { createServer } = require('node:http')
const answer = (_request, response) => response.end('served')
createServer(answer).listen(process.env.PORT, '127.0.0.1', () => {
  createServer(answer).listen(process.env.PORT, '::1')
})
