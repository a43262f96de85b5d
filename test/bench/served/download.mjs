/** The responses for distant clients. A request names their size, as in `GET /200000`. */

const bytes = Buffer.alloc(20_000_000, 'x')

export function bodyFor(request) {
  return bytes.subarray(0, Number(/\d+/.exec(request)))
}

export function sendBody(socket) {
  socket.on('error', () => {})
  socket.once('data', (request) => socket.end(bodyFor(request)).destroySoon())
}
