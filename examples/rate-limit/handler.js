// npx preforkd --messages on --kids 4 --handler examples/rate-limit/handler.js
//
// Each client may connect five times in ten seconds, regardless of which kids serve it.
//
//   $ for i in 1 2 3 4 5 6; do nc 127.0.0.1 8000 < /dev/null; done

const most = 5
const within = 10_000

/**
 * @param {import('node:net').Socket} socket
 * @param {import('preforkd').Kid} kid
 */
export default async function handle(socket, kid) {
  const calls = await kid.store.increment(`calls of ${socket.remoteAddress}`, 1, {
    expires: within,
  })
  socket.end(
    calls > most ? 'too many calls, wait a moment\n' : `call ${calls}, kid ${kid.number}\n`,
  )
}
