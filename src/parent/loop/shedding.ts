/** Sheds connections: accepts them only to close them, because no kid can serve them. */

import { mayAcceptAgain } from '../../core/listeners/accept-errors.js'
import { accept, closeAccepted, setNonBlocking } from '../../system/descriptors.js'
import { errnoName } from '../../system/errno.js'
import type { Listener } from '../../system/sockets/listeners.js'
import type { LingeringClose } from './lingering-close.js'

/** How many connections were shed. If an error stopped this early, `code` is its name. */
export interface Shed {
  count: number
  code?: string
}

/** What connections get before they are closed, and what sends it. */
export interface ShedReply {
  readonly overloadReply: string
  readonly lingering: LingeringClose
}

/** Sheds at most `count` connections of a listener. Never blocks. */
export function shed(listener: Listener, count: number, reply: ShedReply | undefined): Shed {
  // A kid may have made the listener blocking. The parent would then wait here for a client.
  setNonBlocking(listener.fd, true)
  for (let done = 0; done < count; done++) {
    const fd = accept(listener.fd)
    if (fd >= 0) {
      if (reply === undefined) closeAccepted(fd)
      else reply.lingering.add(fd, reply.overloadReply)
      continue
    }
    const code = errnoName(fd)
    // A kid was quicker, or the client has gone. Both are fine here.
    if (code === 'EAGAIN' || mayAcceptAgain(code)) return { count: done }
    return { count: done, code }
  }
  return { count }
}
