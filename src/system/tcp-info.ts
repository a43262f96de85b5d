/** Reads a connection's TCP_INFO. Linux only. Nothing here blocks or throws. */

import { binding } from './binding.js'

/** Offsets in `struct tcp_info`, in 32-bit words. Linux only ever appends fields. */
const wordOffsets = {
  unackedSegments: 6,
  msSinceSent: 11,
  msSinceReceived: 13,
  msSinceAck: 14,
  /** The first half of a 64-bit counter. */
  bytesAcked: 30,
  unsentBytes: 36,
  minRttUs: 37,
  segmentsReceived: 38,
  segmentsSent: 39,
} as const

/** A value of tcpi_state, the first byte. */
const TCP_CLOSE = 7

const tcpInfoWords = new Uint32Array(wordOffsets.segmentsSent + 1)
const tcpInfoBytes = new Uint8Array(tcpInfoWords.buffer)

/**
 * Returns a negative number if unavailable. Linux never reports a tcpi_min_rtt of 0, not even
 * before the first round trip, so that value reveals a system that fills the fields with zeros.
 */
function tcpInfo(fd: number) {
  const size = binding.readOption(fd, 'TCP_INFO', tcpInfoBytes)
  // The smoothed RTT would include delayed ACKs.
  const minRttUs = tcpInfoWords[wordOffsets.minRttUs] as number
  if (size < 4 * (wordOffsets.minRttUs + 1) || minRttUs === 0) return Math.min(size, -1)
  return {
    msSinceSent: tcpInfoWords[wordOffsets.msSinceSent] as number,
    msSinceReceived: tcpInfoWords[wordOffsets.msSinceReceived] as number,
    msSinceAck: tcpInfoWords[wordOffsets.msSinceAck] as number,
    minRttUs,
  }
}

/** Fields of TCP_INFO. Ages are in milliseconds, with a resolution of up to 10. */
export interface TcpActivity {
  /** Time since data was last sent and last received. Both start at the connect. */
  readonly msSinceSent: number
  readonly msSinceReceived: number
  /** Time since the peer's last ACK, with or without data. */
  readonly msSinceAck: number
  /** The number of unacknowledged segments. */
  readonly unackedSegments: number
  /** The number of data segments sent and received. */
  readonly segmentsSent: number
  readonly segmentsReceived: number
}

/**
 * Returns undefined for a file, a pipe, or a descriptor that has just been closed. A system that
 * reports only zeros is accepted, because they still identify a TCP socket.
 */
export function readTcpActivity(fd: number): TcpActivity | undefined {
  if (binding.readOption(fd, 'TCP_INFO', tcpInfoBytes) < tcpInfoBytes.length) return undefined
  const entries = Object.entries(wordOffsets).map(([name, word]) => [name, tcpInfoWords[word]])
  return Object.fromEntries(entries) as TcpActivity
}

/** Whether the system reports real figures for this TCP socket, which need not be connected. */
export function hasTcpInfo(fd: number): boolean {
  return typeof tcpInfo(fd) !== 'number'
}

/** Milliseconds since data was last sent and last received. Negative if unknown. */
export function readTcpIdleTimes(fd: number): { msSinceSent: number; msSinceReceived: number } {
  const info = tcpInfo(fd)
  return typeof info === 'number' ? { msSinceSent: info, msSinceReceived: info } : info
}

/** The state of a TCP connection's output. Returns undefined if the system reports none. */
export function readTcpOutput(fd: number) {
  const info = tcpInfo(fd)
  if (typeof info === 'number') return undefined
  const { bytesAcked, unackedSegments, unsentBytes } = wordOffsets
  const isPending = tcpInfoWords[unackedSegments] !== 0 || tcpInfoWords[unsentBytes] !== 0
  return {
    acknowledgedBytes: Number(new BigUint64Array(tcpInfoWords.buffer)[bytesAcked / 2]),
    // A reset discards the output, but the kernel goes on counting it as unsent.
    isHeld: isPending && tcpInfoBytes[0] !== TCP_CLOSE,
    // A full peer answers window probes but gets no data. A dead one gets data but sends no ACK.
    idleMs: Math.max(info.msSinceSent, info.msSinceAck),
  }
}

/** Whether the kernel has output that it has not sent even once. False if unknown. */
export function hasUnsentOutput(fd: number): boolean {
  return (
    hasTcpInfo(fd) && tcpInfoWords[wordOffsets.unsentBytes] !== 0 && tcpInfoBytes[0] !== TCP_CLOSE
  )
}

/** A shorter round trip means the same data center; a browser is further away. */
const maxLocalRttUs = 3_000

/**
 * Whether the peer is on this machine or the local network, like a reverse proxy. False if unknown.
 */
export function isLocalPeer(fd: number): boolean {
  const info = tcpInfo(fd)
  if (typeof info !== 'number') return info.minRttUs < maxLocalRttUs
  // A Unix socket is always local. The errno of TCP_INFO for it differs between systems.
  const socketName = binding.getSocketName(fd)
  return typeof socketName !== 'number' && socketName.family === 'unix'
}

/**
 * A client whose FIN comes this long after its last data has given up. One that half-closes with
 * its request is still waiting; if that FIN is lost once, it arrives 200 ms and a few round trips
 * later.
 */
const clientGaveUpAfterMs = 220

/**
 * Whether a client that has half-closed has given up. Call it before sending anything. False if
 * unknown.
 */
export function hasClientGivenUp(fd: number): boolean {
  const info = tcpInfo(fd)
  if (typeof info === 'number') return false
  // The FIN carries an ACK, and no other ACK follows until we send data.
  const finDelayMs = info.msSinceReceived - info.msSinceAck
  return finDelayMs - (3 * info.minRttUs) / 1_000 > clientGaveUpAfterMs
}
