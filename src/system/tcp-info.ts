/** Reads a connection's TCP_INFO. Linux only. Nothing here blocks or throws. */

import { binding } from './binding.js'

/** `struct tcp_info` as 32-bit words. Linux only ever appends fields. */
const tcpInfoWords = new Uint32Array(38)
const tcpInfoBytes = new Uint8Array(tcpInfoWords.buffer)

/**
 * Returns a negative number if unavailable. Linux never reports a tcpi_min_rtt of 0, not even
 * before the first round trip, so that value reveals a system that fills the fields with zeros.
 */
function tcpInfo(fd: number) {
  const size = binding.readOption(fd, 'TCP_INFO', tcpInfoBytes)
  if (size < tcpInfoBytes.length || tcpInfoWords[37] === 0) return Math.min(size, -1)
  return {
    /**
     * Milliseconds since data was last sent, data was last received, and an ACK was last received.
     */
    msSinceSent: tcpInfoWords[11] as number,
    msSinceReceived: tcpInfoWords[13] as number,
    acknowledged: tcpInfoWords[14] as number,
    /** tcpi_min_rtt, in microseconds. The smoothed RTT would include delayed ACKs. */
    minRttUs: tcpInfoWords[37] as number,
  }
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
  const finDelayMs = info.msSinceReceived - info.acknowledged
  return finDelayMs - (3 * info.minRttUs) / 1_000 > clientGaveUpAfterMs
}
