/** Keeps a client's input in the kernel while its socket waits for the handler. */

import type { Socket } from 'node:net'

/** Undocumented in Node.js: the libuv stream of a socket. */
export interface StreamHandle {
  readonly fd: number
  readonly reading?: boolean
  readStart(): void
  readStop(): void
}

/** Null once the socket is destroyed. */
export function streamHandleOf(socket: Socket): StreamHandle | null {
  return (socket as Socket & { readonly _handle: StreamHandle | null })._handle
}

/**
 * Stops reading, and returns the function that continues. After `pause()`, Node.js would still fill
 * the socket's buffer.
 */
export function suspendReading(socket: Socket): () => void {
  const handle = streamHandleOf(socket)
  handle?.readStop()
  return () => {
    if (handle?.reading && !socket.destroyed) handle.readStart()
  }
}
