/**
 * Clients that send arbitrary bytes. They have no id and are not in the ledger, so their failures
 * need no explanation.
 */

import type { Socket } from 'node:net'
import {
  Client,
  type ConnectionOutcome,
  connectTo,
  type Endpoint,
} from '../../support/clients/tcp.js'

/** The total timeout of an exchange. */
const exchangeTimeoutMs = 10_000

/** Resolves to a socket once it has connected or failed. It does not read until the caller does. */
export function connectRaw(address: Endpoint): Promise<Socket> {
  const socket = connectTo(address, { allowHalfOpen: true })
  socket.on('error', () => {})
  return new Promise((resolve) => {
    socket.once('connect', () => resolve(socket))
    socket.once('close', () => resolve(socket))
  })
}

/** Sends the bytes, half-closes unless `half` is false, and collects the response until EOF. */
export function exchange(
  address: Endpoint,
  bytes: Buffer | string,
  { half = true }: { half?: boolean } = {},
): Promise<ConnectionOutcome> {
  const { socket, outcome } = new Client(address, { timeout: exchangeTimeoutMs })
  socket.on('end', () => socket.destroy())
  if (half) socket.end(bytes, 'latin1')
  else socket.write(bytes, 'latin1')
  return outcome
}

/** Calls `body` for each index below `count`, with limited concurrency. */
export async function forEachConcurrently(
  count: number,
  concurrency: number,
  body: (i: number) => Promise<void>,
): Promise<void> {
  let next = 0
  await Promise.all(
    Array.from({ length: concurrency }, async () => {
      while (next < count) await body(next++)
    }),
  )
}
