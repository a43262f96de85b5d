/**
 * Lets the kernel take a finished response, so that its slot is not held through TCP's slow start.
 * A new connection's send buffer holds only some 70 kB, and grows once per round trip.
 */

import { slotOf } from '../../../kid/runtime/contract.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { enlargeSendBuffer } from '../../../system/sockets/send-buffer.js'
import { hasTcpInfo, readTcpOutput } from '../../../system/tcp-info.js'
import { lingeringSockets, MAX_LINGERING_SOCKETS } from './lingering-close.js'

/** Further slow clients keep their slots, so that the limit on lingering sockets closes none. */
const maxOffloadedSockets = MAX_LINGERING_SOCKETS / 2

/**
 * Counted apart, because they linger only later, or never if they are kept alive. A descriptor that
 * was closed and reused counts only if it holds output too.
 */
const offloadedFds = new Set<number>()

/** Call it when output waits for room in the send buffer. Returns whether the buffer has grown. */
export function offloadOutput(fd: number, kid: Kid): boolean {
  // The kernel may hold nothing yet: TLS keeps what is written during the handshake's callback.
  if (lingeringSockets.size >= maxOffloadedSockets || !hasTcpInfo(fd)) return false
  if (offloadedFds.size >= maxOffloadedSockets)
    for (const each of offloadedFds) if (!holdsTcpOutput(each)) offloadedFds.delete(each)
  if (offloadedFds.size >= maxOffloadedSockets) return false
  if (slotOf(kid)?.claimLargeBuffer() === false || !enlargeSendBuffer(fd)) return false
  offloadedFds.add(fd)
  return true
}

function holdsTcpOutput(fd: number): boolean {
  return readTcpOutput(fd)?.isHeld === true
}
