// A TCP server that sends a greeting and then echoes.
require('node:net')
  .createServer((socket) => {
    socket.on('error', () => {})
    socket.write('served\n')
    socket.pipe(socket)
  })
  .listen(process.env.PORT)
