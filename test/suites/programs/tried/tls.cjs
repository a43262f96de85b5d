// A TLS server that sends a greeting and then echoes.
const { readFileSync } = require('node:fs')
const pem = readFileSync('localhost.pem')
require('node:tls')
  .createServer({ key: pem, cert: pem }, (socket) => {
    socket.on('error', () => {})
    socket.write('served\n')
    socket.pipe(socket)
  })
  .listen(process.env.PORT)
