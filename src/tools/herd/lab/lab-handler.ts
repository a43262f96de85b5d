/**
 * The connection handler for the real servers in the lab (preforkd and node:cluster). It serves a
 * connection the same way as lab-kid.ts.
 */

import type { Socket } from 'node:net'
import { sleep } from './calls.js'
import { field, openCounts } from './shared-counts.js'

const counts = openCounts(process.env.HERD_MEMORY ?? '')
const kid = counts.claim()
const start = counts.start(kid)

/** Marks this kid as ready in shared memory. */
export function setup(): void {
  counts.announce(kid)
}

export default function handle(socket: Socket): void {
  counts.cells[start + field.accepted] = counts.of(kid, 'accepted') + 1
  // Ignore ECONNRESET: the load client closes with an RST.
  socket.on('error', () => {})
  socket.once('data', (data) => {
    const work = data[0] as number
    if (work > 0) sleep(work * 1000)
    socket.end('x')
  })
}
