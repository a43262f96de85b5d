/** Measures, shuts and closes listening sockets. Used by the parent, which owns them. */

import type { SocketAddress } from '../../options/listen-address.js'
import { binding } from '../binding.js'
import { close } from '../descriptors.js'
import { negated, orThrow } from '../errno.js'
import { listenFailure } from './listen-failure.js'
import { type SocketFile, unlinkIfSame } from './socket-file.js'

/** A listening socket. Kids may still hold its descriptor after the parent has closed its own. */
export interface Listener {
  /** Close-on-exec and non-blocking. */
  readonly fd: number
  readonly name: string
  /** Where the listener really listens: the host is numeric, and port 0 is replaced by the port that the system chose. */
  readonly address: SocketAddress
  /** Whether the length of the backlog can be read (TCP on Linux). If not, `waiting` says only 0 or 1. */
  readonly depthKnown: boolean
  /** The file of a Unix socket, if we must unlink it. */
  file: SocketFile | undefined
  /** A new socket at the same path, because the file of this one has gone. Kids that start now get it instead. */
  successor?: Listener | undefined
  /** The listener was handed in, and its owner goes on using it. So close it, but never unlink it or shut it down. */
  readonly inherited: boolean
}

const EBADF = negated('EBADF')
const EINVAL = negated('EINVAL')

/** Unlinks the path of a Unix socket, if that is still the file that we made. */
function removeFile({ file, inherited }: Listener): void {
  try {
    // An heir that has failed leaves the file to the parent that goes on.
    if (file !== undefined && !inherited) unlinkIfSame(file)
  } catch {
    // We may no longer write to the directory. The next start finds a stale file and replaces it.
  }
}

/** Closes a listener. */
export function closeListener(listener: Listener): void {
  // While the descriptor is open, no other file can have the same inode number.
  removeFile(listener)
  close(listener.fd)
}

/**
 * Closes a listener for all processes, including busy kids that still hold its descriptor. Connections in its backlog are
 * reset (at a Unix socket only when the last kid has closed it), and new ones are refused. On systems other than Linux, and
 * if the owner of a handed-in listener goes on using it, this only does what `closeListener` does. Do not call it while
 * another parent shares the listener, which would stop accepting too.
 */
export function retireListener(listener: Listener): void {
  // Other systems refuse to shut it, with ENOTCONN. There the backlog lives until the last kid has closed its copy.
  shutListener(listener)
  closeListener(listener)
}

/** Refuses clients from now on, but keeps the socket, which kids have too. At the same TCP address it can listen again. */
export function shutListener(listener: Listener): void {
  // Its owner goes on using it, or an heir has only borrowed it.
  if (listener.inherited) return
  binding.shutdownRead(listener.fd)
  removeFile(listener)
  listener.file = undefined
}

/** Has a TCP listener that was shut listen again. @throws ListenError if another has taken its port meanwhile */
export function reopenListener({ fd, address }: Listener, backlog: number): void {
  try {
    // A port that the kernel chose was released by the shutdown. EINVAL: the socket still has it.
    const bound = address.kind === 'tcp' ? binding.bindTcp(fd, address.host, address.port) : 0
    if (bound !== EINVAL) orThrow(bound, 'bind')
    orThrow(binding.listen(fd, backlog), 'listen')
  } catch (error) {
    throw listenFailure(address, 'listening again', error)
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
  const bound = binding.getSocketName(fd)
  if (typeof bound === 'number') return undefined
  return { ...listener, address: { ...address, port: bound.port } }
}

/**
 * Lets no new client connect from now on. It is refused at once, or when it retries after a second
 * (see sockets.c). Returns false if that is not possible, or if others go on using the listener.
 */
export function refuseNew(listener: Listener): boolean {
  return !listener.inherited && listener.depthKnown && binding.refuseNew(listener.fd) === 0
}

/**
 * Whether a client of a listener that refuses new ones is still within its handshake, which takes as long as a packet to it and
 * back. True if the system does not tell.
 */
export function isConnecting(listener: Listener): boolean {
  return !listener.inherited && listener.depthKnown && binding.halfOpen(listener.fd) !== 0
}

/**
 * How many connections wait to be accepted. If the number is not known, 1 if any wait and 0 if none do. A negated errno
 * means that the socket no longer listens (-EINVAL: shut down, -EBADF: closed), and the caller must decide what to do.
 * Connections that their clients have reset are counted, because accept succeeds on them. Fast and never throws, because it
 * is called in every round.
 */
export function waiting(listener: Listener): number {
  if (listener.depthKnown) return binding.queueDepth(listener.fd)
  const events = binding.pollIn(listener.fd)
  if (events <= 0) return events
  if ((events & binding.POLLNVAL) !== 0) return EBADF
  // A Unix socket that was shut down. Without this check, a connection would always seem to wait.
  if ((events & binding.POLLRDHUP) !== 0) return EINVAL
  // An error counts as a waiting connection: the kid that accepts will see which error it is.
  return 1
}
