/** Load shedding: accepts connections only to close them, because no kid can serve them. */

import { canRetryAccept } from '../../core/listeners/accept-errors.js'
import { accept, closeAcceptedSocket, setNonBlocking } from '../../system/descriptors.js'
import { errnoName } from '../../system/errno.js'
import type { Listener } from '../../system/sockets/listeners.js'
import type { LingeringClose } from './lingering-close.js'

/** How many connections were shed. `code` is the errno that stopped it early. */
export interface ShedResult {
  count: number
  code?: string
}

/** The reply for shed connections, and the object that sends it. */
interface ShedReply {
  readonly overloadReply: string
  readonly lingeringClose: LingeringClose
}

/** Sheds at most `count` connections of a listener. Never blocks. */
export function shedConnections(
  listener: Listener,
  count: number,
  reply: ShedReply | undefined,
): ShedResult {
  // A kid may have cleared O_NONBLOCK, and accept() would then block the parent.
  setNonBlocking(listener.fd, true)
  for (let shedCount = 0; shedCount < count; shedCount++) {
    const fd = accept(listener.fd)
    if (fd >= 0) {
      if (reply === undefined) closeAcceptedSocket(fd)
      else reply.lingeringClose.add(fd, reply.overloadReply)
      continue
    }
    const code = errnoName(fd)
    // A kid was faster, or the client has disconnected. Neither is an error here.
    if (code === 'EAGAIN' || canRetryAccept(code)) return { count: shedCount }
    return { count: shedCount, code }
  }
  return { count }
}
