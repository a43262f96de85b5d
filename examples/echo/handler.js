// An echo server. Start it with:
//
//   npx preforkd --handler examples/echo/handler.js
//
// Then run `nc 127.0.0.1 8000` in another terminal. The first line shows which kid accepted the
// connection, and everything you type is sent back.

/**
 * @param {import('node:net').Socket} socket
 * @param {import('preforkd').Kid} kid
 */
export default function handle(socket, kid) {
  kid.label(`echo for ${socket.remoteAddress}`)
  socket.write(`kid ${kid.number} (pid ${process.pid}) echoes\n`)
  socket.pipe(socket)
}
