/** Reads the TCP listeners and connections of a network namespace from /proc. */

import { readOrEmpty } from '../processes/proc.js'

export interface TcpListener {
  readonly inode: number
  /** In preforkd's notation: `127.0.0.1:8000`, `[::1]:8000`. */
  readonly address: string
  /** The number of connections waiting to be accepted. */
  readonly backlogLength: number
}

/** The kernel's state codes for a listening socket and for a socket without a peer. */
const listenState = '0A'
const unconnectedState = '07'

/** The TCP listeners in the network namespace of a process. */
export function readTcpListeners(pid: number | 'self'): TcpListener[] {
  return ['tcp', 'tcp6'].flatMap((table) =>
    parseListeners(readOrEmpty(`/proc/${pid}/net/${table}`)),
  )
}

/** One end of a TCP connection. The addresses have the notation of `TcpListener`. */
interface TcpConnection {
  /** 0 if no process holds it: it waits in the backlog, or has been closed. */
  readonly inode: number
  readonly address: string
  readonly peerAddress: string
}

/** The connections to or from a port, including those in TIME_WAIT. Takes 5 ms or more. */
export function readTcpConnections(port: number): TcpConnection[] {
  const hexPort = `:${port.toString(16).toUpperCase().padStart(4, '0')} `
  return ['tcp', 'tcp6']
    .flatMap((table) => readOrEmpty(`/proc/self/net/${table}`).split('\n'))
    .filter((line) => line.includes(hexPort))
    .flatMap((line) => {
      const [, local = '', remote = '', state, , , , , , inode] = line.trim().split(/\s+/)
      const [address, peerAddress] = [local, remote].map(parseHexAddress)
      if (state === listenState || address === undefined || peerAddress === undefined) return []
      return [{ inode: Number(inode), address, peerAddress }]
    })
}

/** The bound, unconnected UDP sockets in the network namespace of a process. */
export function readUdpPorts(pid: number): TcpListener[] {
  return ['udp', 'udp6'].flatMap((table) =>
    parseListeners(readOrEmpty(`/proc/${pid}/net/${table}`), unconnectedState),
  )
}

/** Parses /proc/PID/net/tcp, tcp6, udp or udp6. Pure. */
export function parseListeners(table: string, wantedState = listenState): TcpListener[] {
  const tcpListeners: TcpListener[] = []
  for (const line of table.split('\n').slice(1)) {
    const [, local = '', , state, queues = '', , , , , inode] = line.trim().split(/\s+/)
    if (state !== wantedState) continue
    const address = parseHexAddress(local)
    const backlogLength = Number.parseInt(queues.split(':')[1] ?? '', 16)
    if (address === undefined || Number.isNaN(backlogLength) || inode === undefined) continue
    tcpListeners.push({ inode: Number(inode), address, backlogLength })
  }
  return tcpListeners
}

/** `0100007F:1F40` is 127.0.0.1:8000. Each group of four bytes is little-endian. */
function parseHexAddress(hex: string): string | undefined {
  const match = /^((?:[0-9A-F]{8}){1,4}):([0-9A-F]{4})$/.exec(hex)
  if (match === null) return undefined
  const [, words = '', port = ''] = match
  const bytes = Buffer.from(words, 'hex').swap32()
  const host = bytes.length === 4 ? bytes.join('.') : formatIpv6(bytes)
  return `${host}:${Number.parseInt(port, 16)}`
}

function formatIpv6(bytes: Buffer): string {
  const groups = bytes.toString('hex').match(/.{4}/g) ?? []
  // The URL class abbreviates IPv6 addresses.
  return new URL(`http://[${groups.join(':')}]`).hostname
}
