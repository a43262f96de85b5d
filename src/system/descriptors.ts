/** Reads, writes, flags and closes plain descriptors. Parent and kid use it for their pipes and connections. */

import { isIPv6 } from 'node:net'
import { binding } from './binding.js'
import { errnoName, negated, orThrow } from './errno.js'
import { hasGivenUp } from './tcp-info.js'

const EAGAIN = negated('EAGAIN')
const EINTR = negated('EINTR')

/** Both ends of a pipe, close-on-exec and blocking. The code that opened the pipe must close both. */
export type Pipe = ReturnType<typeof openPipe>

/** Opens a pipe. @throws SystemError (EMFILE, ENFILE) */
export function openPipe() {
  const [readFd, writeFd] = orThrow(binding.pipe(), 'pipe')
  return { readFd, writeFd }
}

/**
 * Opens what serves as a pipe to a process that may be hostile. `ours` is the end that stays in this process, and no call
 * on it waits for the other process, whatever that does.
 *
 * A pipe cannot promise that. With splice(2) or sendfile(2), a process can keep a pipe locked for as long as it likes. Then
 * even a non-blocking read waits, which no signal ends. So these are two sockets, through which no descriptors can be sent, because
 * closing one could take as long. Linux before 6.16 cannot forbid that; there it is a pipe.
 * @throws SystemError (EMFILE, ENFILE)
 */
export function openGuardedPipe(ours: keyof Pipe): Pipe {
  const pair = binding.socketPair()
  if (typeof pair === 'number') return openPipe()
  const [ourFd, theirFd] = pair
  if (binding.setOption(ourFd, 'SO_PASSRIGHTS', 0) < 0) {
    close(ourFd)
    close(theirFd)
    return openPipe()
  }
  return ours === 'readFd'
    ? { readFd: ourFd, writeFd: theirFd }
    : { readFd: theirFd, writeFd: ourFd }
}

/** Opens two connected sockets. @throws SystemError (EMFILE, ENFILE) */
export function openSocketPair(): [number, number] {
  return orThrow(binding.socketPair(), 'socketpair')
}

/** Opens an empty file in memory, close-on-exec. Returns undefined where the system has none, or refuses one. */
export function openMemoryFile(): number | undefined {
  const fd = binding.memoryFile()
  return fd < 0 ? undefined : fd
}

/**
 * A part of a file, as memory. What is written to it is in the file at once, also if the process dies. Returns undefined if
 * the system refuses.
 */
export function mapFile(fd: number, size: number, offset = 0): ArrayBuffer | undefined {
  const memory = binding.map(fd, size, offset)
  return typeof memory === 'number' ? undefined : memory
}

/** These are called for every connection and status line. So they are the addon's own, which never throw. */
export const { accept, poll, read, shutdownWrite, write, writeText } = binding

/** Whether more may come after a read that gave nothing. If not, the other side has ended, or the descriptor cannot be read. */
export function mayGiveMore(result: number): boolean {
  return result === EAGAIN || result === EINTR
}

/**
 * Copies the next bytes of a socket into `buffer`. They stay there for whoever reads next. Returns how many there are: 0 if
 * none has come, or if the socket cannot be read. Never waits or throws.
 */
export function peek(fd: number, buffer: Uint8Array): number {
  return Math.max(binding.peek(fd, buffer), 0)
}

/** A pipe takes so many bytes whole or not at all (PIPE_BUF, pipe(7)). */
export const wholeWrite = 4_096

/**
 * Opens a connection to a numeric address. Returns its descriptor, non-blocking and perhaps not connected yet, or a negated
 * errno. Only for load clients; other code uses node:net.
 */
export function connect(host: string, port: number): number {
  const fd = binding.socket(isIPv6(host) ? 6 : 4)
  if (fd < 0) return fd
  const result = binding.connectTcp(fd, host, port)
  if (result === 0 || errnoName(result) === 'EINPROGRESS') return fd
  close(fd)
  return result
}

/** Makes `close` reset the connection, so that no port stays in TIME_WAIT. Returns 0 or a negated errno. Never throws. */
export function resetOnClose(fd: number): number {
  return binding.setLinger(fd, 0)
}

/**
 * Closes a connection that was accepted from a shared listener. Never waits: if a kid has set SO_LINGER on the listener, the
 * connection has it too, and closing it could take as long as the kid likes.
 */
export function closeAccepted(fd: number): void {
  // If this fails, the client has gone, and there is nothing to wait for.
  binding.setLinger(fd, -1)
  close(fd)
}

/**
 * Waits until a descriptor can be read or written, or has an error; for at most `milliseconds`. Returns `ready`, `late` when
 * the time is over, or `interrupted` by a signal. Blocks the process: only for kids that block on purpose.
 * @throws SystemError
 */
export function waitUntil(
  fd: number,
  what: 'readable' | 'writable',
  milliseconds: number,
): 'ready' | 'late' | 'interrupted' {
  const events = what === 'readable' ? binding.POLLIN : binding.POLLOUT
  const result = binding.pollFor(fd, events, milliseconds)
  if (result < 0 && errnoName(result) === 'EINTR') return 'interrupted'
  return orThrow(result, 'waiting for a descriptor', `descriptor ${fd}`) === 0 ? 'late' : 'ready'
}

/** Whether there is something to read or accept, or an error. Does not wait. Never throws. */
export function isReadable(fd: number): boolean {
  return binding.pollIn(fd) > 0
}

/** The state of a connection. */
export type ConnectionEnd = 'open' | 'ended' | 'gone'

/**
 * The state of a connection whose own side is open, even if nothing reads it. `gone`: nothing can be sent any more, because
 * the client has reset the connection, has closed a Unix socket, or does not answer the kernel. `ended`: the client has
 * ended its side (known on Linux and FreeBSD). Otherwise `open`. Does not wait. Never throws.
 */
export function pollEnd(fd: number): ConnectionEnd {
  const events = binding.pollIn(fd)
  if (events <= 0) return 'open'
  if ((events & (binding.POLLERR | binding.POLLHUP)) !== 0) return 'gone'
  return (events & binding.POLLRDHUP) !== 0 ? 'ended' : 'open'
}

/**
 * Whether the client of an accepted connection has gone while the connection waited. It has if it has reset the connection.
 * If `endCounts`, it also has if it has closed a Unix socket, or has given up on TCP. If the system does not report any of
 * this, the answer is false. Ask before anything is sent. Does not wait. Never throws.
 */
export function clientIsGone(fd: number, endCounts: boolean): boolean {
  const events = binding.pollIn(fd)
  if (events <= 0) return false
  if ((events & binding.POLLERR) !== 0) return true
  if (!endCounts) return false
  if ((events & binding.POLLHUP) !== 0) return true
  return (events & binding.POLLRDHUP) !== 0 && hasGivenUp(fd)
}

/**
 * Closes a descriptor. Close a watch on it first. EINTR and EIO are not errors: the descriptor is closed all the same, and
 * a second try could close another file.
 * @throws SystemError (EBADF): a defect of the caller, which may be closing the descriptor of another file
 */
export function close(fd: number): void {
  const result = binding.close(fd)
  if (result < 0 && errnoName(result) === 'EBADF') orThrow(result, 'close', `descriptor ${fd}`)
}

/**
 * Sets or clears O_NONBLOCK. The flag belongs to the open file description, so it changes for every process that shares it.
 * @throws SystemError
 */
export function setNonBlocking(fd: number, on: boolean): void {
  const flags = orThrow(binding.getStatusFlags(fd), 'reading descriptor flags', `descriptor ${fd}`)
  const wanted = on ? flags | binding.O_NONBLOCK : flags & ~binding.O_NONBLOCK
  if (wanted === flags) return
  orThrow(binding.setStatusFlags(fd, wanted), 'setting descriptor flags', `descriptor ${fd}`)
}

/** Whether O_NONBLOCK is set. @throws SystemError */
export function isNonBlocking(fd: number): boolean {
  const flags = orThrow(binding.getStatusFlags(fd), 'reading descriptor flags', `descriptor ${fd}`)
  return (flags & binding.O_NONBLOCK) !== 0
}

/** Keeps programs that are started later from inheriting a descriptor. @throws SystemError */
export function setCloseOnExec(fd: number): void {
  orThrow(binding.setCloseOnExec(fd), 'setting close-on-exec', `descriptor ${fd}`)
}
