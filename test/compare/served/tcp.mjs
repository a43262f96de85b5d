/**
 * The TCP handler that all benchmark candidates serve: it reads one byte and writes one, and blocks
 * first if the byte is `b`.
 */

/** How long a slow connection or request blocks its process. */
const blockMs = 50

const neverNotified = new Int32Array(new SharedArrayBuffer(4))

/** Sleeps instead of computing, so that the benchmark does not depend on the number of CPUs. */
export function block() {
  Atomics.wait(neverNotified, 0, 0, blockMs)
}

export default function handle(socket) {
  socket.on('error', () => {})
  socket.once('data', (data) => {
    if (data[0] === 'b'.charCodeAt(0)) block()
    socket.end('x')
  })
}
