/** Polls, shuts down and closes the listening sockets that the parent owns. */

import type { SocketAddress } from '../../options/listen-address.js'
import { binding } from '../binding.js'
import { close } from '../descriptors.js'
import { negatedErrno, throwIfErrno } from '../errno.js'
import { hasFacility } from '../facilities.js'
import { toListenError } from './listen-failure.js'
import { type SocketFile, tryUnlinkIfSameFile } from './socket-file.js'

/** A listening socket. Kids may still hold its descriptor after the parent has closed its own. */
export interface Listener {
  /** Close-on-exec and non-blocking. */
  readonly fd: number
  readonly name: string
  /**
   * The bound address: the host is numeric, and port 0 is replaced with the port that the system
   * chose.
   */
  readonly address: SocketAddress
  /**
   * Whether the backlog length can be read (TCP on Linux). If not, `backlogLength` returns only 0
   * or 1. Cleared if the reported length turns out to be wrong.
   */
  depthKnown: boolean
  /** The file of a Unix socket, if we are responsible for unlinking it. */
  file: SocketFile | undefined
  /**
   * A new socket at the same path, opened because this one's file was deleted. New kids get it
   * instead.
   */
  successor?: Listener | undefined
  /**
   * Another process owns the listener and keeps using it, so close it but never unlink it or shut
   * it down.
   */
  readonly inherited: boolean
}

const EBADF = negatedErrno('EBADF')
const EINVAL = negatedErrno('EINVAL')

/** The initial `depthKnown` of a listening socket. */
export function canReadBacklogLength(fd: number): boolean {
  return binding.queueDepth(fd) >= 0 && hasFacility('tcpInfo')
}

/** Unlinks a Unix socket's file, if it is still the one that we created. */
function removeSocketFile({ file, inherited }: Listener): void {
  // A new parent whose upgrade fails leaves the file to the old parent.
  if (file !== undefined && !inherited) tryUnlinkIfSameFile(file)
}

/** Removes the socket file, if any, and closes the descriptor. */
export function closeListener(listener: Listener): void {
  // Unlink first: while the socket is open, its inode number cannot be reused.
  removeSocketFile(listener)
  close(listener.fd)
}

/**
 * Closes a listener for all processes, including busy kids that still hold it. New connections are
 * refused, and those in the backlog are reset (for a Unix socket, only when the last kid closes
 * it). Outside Linux, and for an inherited listener, this is the same as `closeListener`. Do not
 * call it while another parent shares the listener, which would stop accepting too.
 */
export function closeListenerForAllProcesses(listener: Listener): void {
  // On other systems the shutdown fails with ENOTCONN, and the backlog lives until the last kid
  // closes its copy.
  shutDownListener(listener)
  closeListener(listener)
}

/** Stops listening but keeps the socket, which kids share. A TCP socket can listen again later. */
export function shutDownListener(listener: Listener): void {
  // Its owner still uses it: a service manager, or the old parent during an upgrade.
  if (listener.inherited) return
  binding.shutdownRead(listener.fd)
  releaseSocketFile(listener)
}

/**
 * Removes the file of a Unix socket for good, so that new clients get ENOENT. Those in the backlog
 * can still be accepted. Does nothing for a socket that another process owns.
 */
export function releaseSocketFile(listener: Listener): void {
  if (listener.inherited) return
  removeSocketFile(listener)
  listener.file = undefined
  if (listener.successor !== undefined) releaseSocketFile(listener.successor)
}

/**
 * Listens again after `shutDownListener`.
 * @throws ListenError if another socket has taken the port meanwhile
 */
export function reopenListener({ fd, address }: Listener, backlog: number): void {
  try {
    // A port that the kernel chose was released by the shutdown. EINVAL: the socket still has it.
    const bindResult = address.kind === 'tcp' ? binding.bindTcp(fd, address.host, address.port) : 0
    if (bindResult !== EINVAL) throwIfErrno(bindResult, 'bind')
    throwIfErrno(binding.listen(fd, backlog), 'listen')
  } catch (error) {
    throw toListenError(address, 'listening again', error)
  }
}

/**
 * Has a shut listener, whose port the kernel chose, listen on a new port. Returns undefined if that
 * fails, as it does once the socket was bound to its port explicitly.
 */
export function reopenOnNewPort(listener: Listener, backlog: number): Listener | undefined {
  const { fd, address } = listener
  if (address.kind !== 'tcp' || listener.inherited) return undefined
  if (binding.bindTcp(fd, address.host, 0) < 0 || binding.listen(fd, backlog) < 0) return undefined
  const boundAddress = binding.getSocketName(fd)
  if (typeof boundAddress === 'number') return undefined
  return { ...listener, address: { ...address, port: boundAddress.port } }
}

/**
 * Stops new clients from connecting. They are refused at once, or when they retry after a second
 * (see sockets.c). Returns false if that is unsupported, or if the listener is inherited.
 */
export function refuseNewClients(listener: Listener): boolean {
  return canRefuseNewClients(listener) && binding.refuseNew(listener.fd) === 0
}

/**
 * Whether a handshake is still in progress after `refuseNewClients`, which takes one round trip.
 * True if the query fails.
 */
export function hasPendingHandshakes(listener: Listener): boolean {
  return canRefuseNewClients(listener) && binding.halfOpen(listener.fd) !== 0
}

function canRefuseNewClients({ inherited, address }: Listener): boolean {
  return !inherited && address.kind === 'tcp' && hasFacility('socketFilter')
}

/**
 * The number of connections in the backlog, or just 0 or 1 if the length is unknown. It includes
 * connections that their clients have reset, because accept still returns those. A negated errno
 * means that the socket no longer listens (-EINVAL: shut down, -EBADF: closed). Called in every
 * round, so it is fast and never throws.
 */
export function backlogLength(listener: Listener): number {
  if (listener.depthKnown) return binding.queueDepth(listener.fd)
  const events = binding.pollIn(listener.fd)
  if (events <= 0) return events
  if ((events & binding.POLLNVAL) !== 0) return EBADF
  // A socket that was shut down, which would otherwise look readable forever. A Unix socket reports
  // POLLRDHUP, and a TCP socket POLLHUP.
  if ((events & (binding.POLLRDHUP | binding.POLLHUP)) !== 0) return EINVAL
  // An error counts as one connection, so that a kid's accept reports the errno.
  return 1
}

/** SO_MEMINFO is nine 32-bit values, of which the last is SK_MEMINFO_DROPS. */
const memInfo = new Uint32Array(9)
const memInfoBytes = new Uint8Array(memInfo.buffer)

export type BacklogStats = ReturnType<typeof readBacklogStats>

/** A listener's backlog capacity and overflow count, for the status. Linux only. Never throws. */
export function readBacklogStats({ fd, depthKnown }: Listener) {
  const limit = depthKnown ? binding.queueLimit(fd) : -1
  const length = depthKnown ? binding.readOption(fd, 'SO_MEMINFO', memInfoBytes) : -1
  return {
    /** The backlog's capacity; undefined if unknown. */
    limit: limit < 0 ? undefined : limit,
    /**
     * Connection attempts that the kernel dropped because the backlog was full or memory was short.
     * A client retries after a second, and may be counted again. Undefined if unknown.
     */
    overflows: length === memInfoBytes.length ? memInfo[8] : undefined,
  }
}
