/**
 * Transfers the shared store to the new parent during an upgrade, over a socket pair. The new
 * parent sends a request line, and the old one replies with a line of JSON for each value. Then
 * the old parent either closes the socket, or keeps it as the link between the two.
 */

import { once } from 'node:events'
import { Socket } from 'node:net'
import { type Duplex, PassThrough } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { ChannelEnds } from '../ipc/channel-ends.js'
import type { Store } from './store.js'

const requestLines = { storeOnly: 'store\n', storeAndLink: 'store link\n' }
/** Follows the values if the frames of a link come next. JSON never contains it. */
const linkMarker = '\0'

type LinkListener = (ends: ChannelEnds) => void

/**
 * Sends all values once the new parent has requested them and `beforeSend` has resolved. The new
 * parent starts its kids after receiving them. Never rejects, because it can also start without
 * them. If it requests a link, `onLink` is called at the moment of the copy, so that each change is
 * either in the copy or on the link.
 */
export async function sendStoreToNewParent(
  store: Store,
  socket: Duplex,
  beforeSend: () => Promise<void>,
  onLink: LinkListener,
): Promise<void> {
  try {
    const [request] = await once(socket, 'data')
    await beforeSend()
    // Streamed at the pace of the reader, so that a large store does not block the event loop.
    await pipeline(async function* () {
      const frames = String(request) === requestLines.storeAndLink && new PassThrough()
      if (frames) onLink({ in: socket, out: frames })
      for (const question of store.toSetRequests()) yield `${JSON.stringify(question)}\n`
      if (!frames) return
      yield linkMarker
      yield* frames
    }, socket)
  } catch {
    // The new parent has died. Its exit is reported elsewhere.
    socket.destroy()
  }
}

/**
 * Receives the old parent's values. Never rejects: if the old parent dies meanwhile, the values
 * received so far are kept. Returns how many values were rejected because the other release has
 * higher limits. With `onLink` it requests a link, and calls that if the old parent grants one.
 */
export async function inheritStore(
  store: Store,
  fd: number,
  onLink?: LinkListener,
): Promise<number> {
  const chunks: Buffer[] = []
  let socket: Socket | undefined
  let link: Socket | undefined
  try {
    socket = new Socket({ fd, allowHalfOpen: true }).on('error', () => {})
    socket.write(onLink === undefined ? requestLines.storeOnly : requestLines.storeAndLink)
    for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
      const markerAt = chunk.indexOf(linkMarker)
      chunks.push(markerAt < 0 ? chunk : chunk.subarray(0, markerAt))
      if (markerAt < 0) continue
      socket.unshift(chunk.subarray(markerAt + 1))
      link = socket
      break
    }
  } catch {
    // A socket may report the other side's death as an error.
  }
  // Every complete line ends with a newline, so the last piece is empty or truncated.
  let lostCount = 0
  for (const line of Buffer.concat(chunks).toString().split('\n').slice(0, -1)) {
    try {
      store.executeRequest(JSON.parse(line))
    } catch {
      lostCount++
    }
  }
  // Since Node.js 24 the socket would otherwise stay open for writing.
  if (link === undefined) socket?.destroy()
  else onLink?.(link)
  return lostCount
}
