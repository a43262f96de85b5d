/** Notices that a web server has closed its connection because the browser has left. */

import type { Socket } from 'node:net'
import { isClientGone, pollPeerState } from '../../../system/descriptors.js'
import { descriptorOf } from './descriptor.js'
import type { Response } from './response.js'

/** A socket emits no `end` while a part of the body is unread. */
const pollIntervalMs = 1_000

/**
 * Calls `onGone` if the client closes well after its request, and before the response has begun.
 * Over TCP that is only a FIN, so the connection stays open: the client may still be reading.
 */
export function watchForClientGone(
  socket: Socket,
  response: Response,
  hasBody: boolean,
  onGone: () => void,
): void {
  const stop = () => {
    clearInterval(timer)
    socket.off('end', check)
  }
  const check = () => {
    const fd = descriptorOf(socket)
    if (!response.hasSent && pollPeerState(fd) === 'open') return
    // A FIN is judged only once, because any later ACK would make it look late.
    stop()
    if (!response.hasSent && isClientGone(fd, true)) onGone()
  }
  const timer = hasBody ? setInterval(check, pollIntervalMs).unref() : undefined
  socket.on('end', check)
  response.on('close', stop)
}
