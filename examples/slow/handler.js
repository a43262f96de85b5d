// A slow handler. Start it with a single kid:
//
//   npx preforkd --handler examples/slow/handler.js --kids 1 \
//     --shed-after 1s --overload-reply 'busy, come back later\n'
//
// Then connect three clients from another terminal (bash):
//
//   for i in 1 2 3; do cat < /dev/tcp/127.0.0.1/8000 & done; wait
//
// The first client gets its response after 3 s. The other two get the "busy" reply after about 1 s,
// and the log shows when the overload begins and ends. Without --shed-after, they wait in the
// kernel's backlog and are served one after the other.

import { setTimeout as delay } from 'node:timers/promises'

const took = Number(process.env.SLOW_MS ?? 3000)

/**
 * @param {import('node:net').Socket} socket
 * @param {import('preforkd').Kid} kid
 */
export default async function handle(socket, kid) {
  kid.label(`takes ${took} ms`)
  await delay(took)
  socket.end(`kid ${kid.number} took ${took} ms\n`)
}
