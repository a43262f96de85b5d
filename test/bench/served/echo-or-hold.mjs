/** The TCP echo as a handler, which keeps a connection open if its client sends `hold`. */

export default function echoOrHold(socket, kid) {
  socket.on('error', () => {})
  socket.once('data', (message) => {
    if (String(message) !== 'hold') return socket.end(message)
    kid.detach(socket)
    socket.write(message)
  })
}
