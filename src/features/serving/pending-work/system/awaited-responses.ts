/**
 * Uses TCP_INFO to find the connections on which this process is waiting for a response, whichever
 * library opened them. Used while a kid drains.
 */

import { performance } from 'node:perf_hooks'
import { binding } from '../../../../system/binding.js'
import { pollPeerState } from '../../../../system/descriptors.js'
import { listFds } from '../../../../system/processes/proc.js'
import { readTcpActivity, type TcpActivity } from '../../../../system/tcp-info.js'

/** The coarsest resolution of the kernel's clock. */
const maxClockTickMs = 10

/**
 * TCP keep-alive probes are acknowledged too. They start at least one second after the last data.
 */
const minProbeDelayMs = 1_000

/** Whether this process sent the last data on the connection. */
export function isAwaitingResponse(activity: TcpActivity): boolean {
  const {
    msSinceSent,
    msSinceReceived,
    msSinceAck,
    unackedSegments,
    segmentsSent,
    segmentsReceived,
  } = activity
  if (unackedSegments > 0) return true
  if (msSinceSent !== msSinceReceived) return msSinceSent < msSinceReceived
  // The last send and the last receive fell within one tick of the kernel's clock.
  if (segmentsReceived === 0) return segmentsSent > 0
  // A response acknowledges its request. A later ACK must be for the next request.
  const ackDelayMs = msSinceReceived - msSinceAck
  return ackDelayMs > 0 && ackDelayMs < minProbeDelayMs
}

export interface OutboundConnection {
  readonly localPort: number
  readonly remoteHost: string
  readonly remotePort: number
}

interface AwaitedConnection extends OutboundConnection {
  readonly fd: number
}

/**
 * The TCP connections on which this process sent last, or has unread data that arrived after
 * `since` (on the `performance.now()` clock). Older unread data is assumed to be unwanted. Empty
 * except on Linux.
 */
export function findConnectionsAwaitingResponse(
  since = Number.POSITIVE_INFINITY,
): AwaitedConnection[] {
  const awaitedConnections: AwaitedConnection[] = []
  for (const fd of listFds('self')) {
    // Most are the hundreds of unbound sockets that a kid inherits.
    const remote = binding.getPeerName(fd)
    if (typeof remote === 'number' || remote.family === 'unix') continue
    // With this order of checks, a response counts as either pending or unread, whenever it
    // arrives.
    const isOpen = pollPeerState(fd) === 'open'
    const activity = readTcpActivity(fd)
    if (activity === undefined) continue
    const isNew = activity.msSinceReceived <= performance.now() - since + maxClockTickMs
    const isUnread = isNew && binding.pollIn(fd) > 0
    if (!isUnread && !(isOpen && isAwaitingResponse(activity))) continue
    // Another thread may close its socket at any moment.
    const local = binding.getSocketName(fd)
    if (typeof local === 'number' || local.family === 'unix') continue
    const { host: remoteHost, port: remotePort } = remote
    awaitedConnections.push({ fd, localPort: local.port, remoteHost, remotePort })
  }
  return awaitedConnections
}
