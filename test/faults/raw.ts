/** Connections of rows that say what they like, bytes and all: no id, no ledger, and nobody misses them. */

import type { Socket } from 'node:net'
import { Client, connectTo, type Outcome, type Place } from '../clients/tcp.js'

/** How long, in milliseconds, one may take altogether. */
const patience = 10_000

/** A connection that is open, or has failed to be; it reads nothing until it is told to. */
export function rawClient(address: Place): Promise<Socket> {
  const socket = connectTo(address, { allowHalfOpen: true })
  socket.on('error', () => {})
  return new Promise((resolve) => {
    socket.once('connect', () => resolve(socket))
    socket.once('close', () => resolve(socket))
  })
}

/** Says all of it, ends its half unless it is to stay open, and hears what comes until the end. */
export function exchange(
  address: Place,
  bytes: Buffer | string,
  { half = true }: { half?: boolean } = {},
): Promise<Outcome> {
  const { socket, outcome } = new Client(address, { timeout: patience })
  socket.on('end', () => socket.destroy())
  if (half) socket.end(bytes, 'latin1')
  else socket.write(bytes, 'latin1')
  return outcome
}

/** Does it for each number below `count`, so many at a time. */
export async function inTurns(
  count: number,
  atOnce: number,
  body: (i: number) => Promise<void>,
): Promise<void> {
  let next = 0
  await Promise.all(
    Array.from({ length: atOnce }, async () => {
      while (next < count) await body(next++)
    }),
  )
}
