/** Sends a client's first message back, and closes the connection. */

export function echo(socket) {
  socket.on('error', () => {})
  socket.once('data', (message) => socket.end(message))
}
