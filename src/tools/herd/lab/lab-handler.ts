/**
 * The connection handler for the real servers in the lab (preforkd and node:cluster). It serves a
 * connection the same way as lab-kid.ts.
 */

import type { Socket } from 'node:net'
import { counterOffsets, openCounters } from './shared-counters.js'
import { sleep } from './syscalls.js'

const sharedCounters = openCounters(process.env.HERD_MEMORY ?? '')
const kidNumber = sharedCounters.claimKidNumber()
const slotOffset = sharedCounters.slotOffset(kidNumber)

/** Marks this kid as ready in shared memory. */
export function setup(): void {
  sharedCounters.markReady(kidNumber)
}

export default function handle(socket: Socket): void {
  sharedCounters.cells[slotOffset + counterOffsets.accepted] =
    sharedCounters.get(kidNumber, 'accepted') + 1
  // Ignore ECONNRESET: the load client closes with an RST.
  socket.on('error', () => {})
  socket.once('data', (data) => {
    const workMs = data[0] as number
    if (workMs > 0) sleep(workMs * 1000)
    socket.end('x')
  })
}
