/**
 * Uses TCP_INFO to find the connections on which this process is waiting for a response, whichever
 * library opened them. Used while a kid drains.
 */

import { performance } from 'node:perf_hooks'
import { binding } from '../../../system/binding.js'
import { pollPeerState } from '../../../system/descriptors.js'
import { listFds } from '../../../system/processes/proc.js'
import { connectionEnds } from '../../../system/sockets/connection-ends.js'

/** Fields of TCP_INFO. Ages are in milliseconds, with a resolution of up to 10. */
export interface TcpActivity {
  /** Time since data was last sent and last received. Both start at the connect. */
  readonly sent: number
  readonly received: number
  /** Time since the peer's last ACK, with or without data. */
  readonly acknowledged: number
  /** The number of unacknowledged segments. */
  readonly inFlight: number
  /** The number of data segments sent and received. */
  readonly sentCount: number
  readonly receivedCount: number
}

/** Offsets in `struct tcp_info`, in 32-bit words. Linux only ever appends fields. */
const wordOffsets = {
  inFlight: 6,
  sent: 11,
  received: 13,
  acknowledged: 14,
  receivedCount: 38,
  sentCount: 39,
}
const tcpInfoWords = 40

/** The coarsest resolution of the kernel's clock. */
const maxClockTickMs = 10

/**
 * TCP keep-alive probes are acknowledged too. They start at least one second after the last data.
 */
const minProbeDelayMs = 1_000

/** Whether this process sent the last data on the connection. */
export function isAwaitingResponse(activity: TcpActivity): boolean {
  const { sent, received, acknowledged, inFlight, sentCount, receivedCount } = activity
  if (inFlight > 0) return true
  if (sent !== received) return sent < received
  // The last send and the last receive fell within one tick of the kernel's clock.
  if (receivedCount === 0) return sentCount > 0
  // A response acknowledges its request. A later ACK must be for the next request.
  const ackDelayMs = received - acknowledged
  return ackDelayMs > 0 && ackDelayMs < minProbeDelayMs
}

export interface AwaitedConnection {
  readonly localPort: number
  readonly remoteHost: string
  readonly remotePort: number
}

/**
 * The TCP connections on which this process sent last, or has unread data that arrived after
 * `since` (on the `performance.now()` clock). Older unread data is assumed to be unwanted. Empty
 * except on Linux.
 */
export function findAwaitedConnections(since = Number.POSITIVE_INFINITY): AwaitedConnection[] {
  const awaitedConnections: AwaitedConnection[] = []
  for (const fd of listFds('self')) {
    // Most are the hundreds of unbound sockets that a kid inherits.
    if (typeof binding.getPeerName(fd) === 'number') continue
    // With this order of checks, a response counts as either pending or unread, whenever it
    // arrives.
    const isOpen = pollPeerState(fd) === 'open'
    const activity = readTcpActivity(fd)
    if (activity === undefined) continue
    const isNew = activity.received <= performance.now() - since + maxClockTickMs
    const isUnread = isNew && binding.pollIn(fd) > 0
    if (!isUnread && !(isOpen && isAwaitingResponse(activity))) continue
    const ends = connectionEnds(fd)
    if (ends === 'gone' || ends.local.family === 'unix' || ends.remote.family === 'unix') continue
    const { host: remoteHost, port: remotePort } = ends.remote
    awaitedConnections.push({ localPort: ends.local.port, remoteHost, remotePort })
  }
  return awaitedConnections
}

/** Returns undefined for a file, a pipe, or a descriptor that has just been closed. */
function readTcpActivity(fd: number): TcpActivity | undefined {
  const tcpInfo = new Uint32Array(tcpInfoWords)
  const size = binding.readOption(fd, 'TCP_INFO', new Uint8Array(tcpInfo.buffer))
  if (size < tcpInfo.byteLength) return undefined
  const entries = Object.entries(wordOffsets).map(([name, word]) => [name, tcpInfo[word]])
  return Object.fromEntries(entries) as TcpActivity
}
