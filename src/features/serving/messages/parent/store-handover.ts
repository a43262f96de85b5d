/** Transfers the shared store to the new parent during an upgrade, over a socket pair. */

import { once } from 'node:events'
import { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { Store } from './store.js'

/** The line with which the new parent requests the store's contents. */
const storeRequestLine = 'store\n'

/**
 * Sends all values once the new parent has requested them and `beforeSend` has resolved. The new
 * parent starts its kids after receiving them. Never rejects, because it can also start without
 * them.
 */
export async function sendStoreToNewParent(
  store: Store,
  socket: Duplex,
  beforeSend?: () => Promise<void>,
): Promise<void> {
  try {
    await once(socket, 'data')
    await beforeSend?.()
    // Streamed at the pace of the reader, so that a large store does not block the event loop.
    await pipeline(function* () {
      for (const question of store.toSetRequests()) yield `${JSON.stringify(question)}\n`
    }, socket)
  } catch {
    // The new parent has died. Its exit is reported elsewhere.
    socket.destroy()
  }
}

/**
 * Receives the old parent's values. Never rejects: if the old parent dies meanwhile, the values
 * received so far are kept. Returns how many values were rejected because the other release has
 * higher limits.
 */
export async function inheritStore(store: Store, fd: number): Promise<number> {
  let text = ''
  let socket: Socket | undefined
  try {
    socket = new Socket({ fd, allowHalfOpen: true }).setEncoding('utf8')
    socket.write(storeRequestLine)
    for await (const chunk of socket) text += chunk
  } catch {
    // A socket may report the other side's death as an error.
  }
  // Since Node.js 24 the socket would otherwise stay open for writing.
  socket?.destroy()
  // Every complete line ends with a newline, so the last piece is empty or truncated.
  let lostCount = 0
  for (const line of text.split('\n').slice(0, -1)) {
    try {
      store.executeRequest(JSON.parse(line))
    } catch {
      lostCount++
    }
  }
  return lostCount
}
