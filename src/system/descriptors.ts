/**
 * Reads, writes, polls and closes raw file descriptors: the pipes and connections of parent and
 * kids.
 */

import { fstatSync } from 'node:fs'
import { isIPv6 } from 'node:net'
import { binding, withAddonFallback } from './binding.js'
import { errnoName, negatedErrno, throwIfErrno } from './errno.js'
import { hasFacility } from './facilities.js'
import { hasClientGivenUp } from './tcp-info.js'

const EAGAIN = negatedErrno('EAGAIN')
const EINTR = negatedErrno('EINTR')
const unixFamily = 1

/**
 * Both ends of a pipe, close-on-exec and blocking. The code that opened the pipe must close both.
 */
export type Pipe = ReturnType<typeof openPipe>

/**
 * Opens a pipe.
 * @throws SystemError (EMFILE, ENFILE)
 */
export function openPipe() {
  const [readFd, writeFd] = throwIfErrno(binding.pipe(), 'pipe')
  return { readFd, writeFd }
}

/**
 * Opens a one-way channel to an untrusted process. Calls on `ours`, the end that stays here, never
 * block, whatever the other process does.
 *
 * A pipe cannot guarantee that: with splice(2) or sendfile(2) a process can hold the pipe's lock
 * indefinitely, and even a non-blocking read then waits uninterruptibly. So this is a socket pair
 * with descriptor passing disabled, because closing a received descriptor could block too. Before
 * Linux 6.16, which added SO_PASSRIGHTS, it falls back to a pipe.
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

/**
 * Opens two connected sockets.
 * @throws SystemError (EMFILE, ENFILE)
 */
export function openSocketPair(): [number, number] {
  return throwIfErrno(binding.socketPair(), 'socketpair')
}

/**
 * Opens a Unix stream socket, close-on-exec and non-blocking. Closes it again if `prepare` throws.
 * @throws SystemError, or the error of `prepare`
 */
export function openUnixSocket(prepare?: (fd: number) => void): number {
  const fd = throwIfErrno(binding.socket(unixFamily), 'socket')
  try {
    prepare?.(fd)
    return fd
  } catch (error) {
    close(fd)
    throw error
  }
}

/** Creates an empty memfd, close-on-exec. Returns undefined if that is unsupported or denied. */
export function openMemoryFile(): number | undefined {
  if (!hasFacility('memfd')) return undefined
  const fd = binding.memoryFile()
  return fd < 0 ? undefined : fd
}

/**
 * Maps a part of a file (MAP_SHARED). Writes reach the file immediately, even if the process dies.
 * Returns undefined if mmap fails.
 */
export function mapFile(fd: number, size: number, offset = 0): ArrayBuffer | undefined {
  const memory = binding.map(fd, size, offset)
  return typeof memory === 'number' ? undefined : memory
}

/** Hot path: the addon's own functions, which return a negated errno instead of throwing. */
export const { accept, poll, read, shutdownWrite, write, writeText } = binding

/**
 * Writes what fits now, without setting O_NONBLOCK, which other processes would share. Returns the
 * number of bytes, or undefined after an error. Linux supports this for sockets, and since 6.4 for
 * pipes, unless they were opened by a path. Never throws.
 */
export function writeNoWait(fd: number, bytes: Uint8Array): number | undefined {
  const result = withAddonFallback(() => binding.writeNoWait(fd, bytes), -1)
  if (result === EAGAIN || result === EINTR) return 0
  return result < 0 ? undefined : result
}

/** Whether a read that returned no data should be retried. If not, it hit EOF or a real error. */
export function shouldRetryRead(result: number): boolean {
  return result === EAGAIN || result === EINTR
}

/**
 * Copies a socket's pending bytes into `buffer` without consuming them. Returns their number, or 0
 * if there are none or the read fails. Never blocks or throws.
 */
export function peek(fd: number, buffer: Uint8Array): number {
  return Math.max(binding.peek(fd, buffer), 0)
}

/** Like `peek`, but returns 0 only at EOF, and a negated errno if the read fails. */
export const tryPeek = binding.peek

/**
 * Copies a descriptor, close-on-exec. Returns the copy or a negated errno, such as EMFILE. Never
 * throws.
 */
export function tryDuplicate(fd: number): number {
  return binding.duplicate(fd, 3)
}

/**
 * PIPE_BUF of Linux: writes up to this size are atomic (pipe(7)). On macOS it is 512, so a longer
 * non-blocking write may be partial.
 */
export const maxAtomicWriteBytes = 4_096

/**
 * Starts a non-blocking connect to a numeric address. Returns the descriptor or a negated errno.
 * Only for load generators; other code uses node:net.
 */
export function connect(host: string, port: number): number {
  const fd = binding.socket(isIPv6(host) ? 6 : 4)
  if (fd < 0) return fd
  const result = binding.connectTcp(fd, host, port)
  if (result === 0 || errnoName(result) === 'EINPROGRESS') return fd
  close(fd)
  return result
}

/**
 * Makes `close` reset the connection, which avoids TIME_WAIT. Returns 0 or a negated errno. Never
 * throws.
 */
export function resetOnClose(fd: number): number {
  return binding.setLinger(fd, 0)
}

/** Undoes `resetOnClose`. Returns 0 or a negated errno. Never throws. */
export function cancelResetOnClose(fd: number): number {
  return binding.setLinger(fd, -1)
}

/**
 * Turns off an SO_LINGER with which close() would wait for the client. The kernel still sends the
 * rest. A timeout of 0 stays, because it asks for a reset and never blocks.
 */
export function cancelBlockingClose(fd: number): void {
  const linger = new Int32Array(2)
  // Both calls fail only if the client has disconnected, and then close does not block.
  binding.readOption(fd, 'SO_LINGER', new Uint8Array(linger.buffer))
  const [isOn, seconds] = linger
  if (isOn !== 0 && seconds !== 0) binding.setLinger(fd, -1)
}

/**
 * Closes a connection from a shared listener without blocking. A kid could have set SO_LINGER on
 * the listener, which accepted sockets inherit.
 */
export function closeAcceptedSocket(fd: number): void {
  // This fails only if the client has disconnected, and then close does not block.
  binding.setLinger(fd, -1)
  close(fd)
}

/**
 * Blocks until a descriptor is readable or writable, or has an error. Returns `ready`, `late` on
 * timeout, or `interrupted` by a signal. Only for kids that block on purpose.
 * @throws SystemError
 */
export function waitForDescriptor(
  fd: number,
  direction: 'readable' | 'writable',
  timeoutMs: number,
): 'ready' | 'late' | 'interrupted' {
  const events = direction === 'readable' ? binding.POLLIN : binding.POLLOUT
  const result = binding.pollFor(fd, events, timeoutMs)
  if (result < 0 && errnoName(result) === 'EINTR') return 'interrupted'
  return throwIfErrno(result, 'waiting for a descriptor', `descriptor ${fd}`) === 0
    ? 'late'
    : 'ready'
}

/** Whether a read or accept would return immediately. Never blocks or throws. */
export function isReadable(fd: number): boolean {
  return binding.pollIn(fd) > 0
}

/** Whether a short write would return at once, if only with an error. Never blocks or throws. */
export function isWritable(fd: number): boolean {
  return binding.pollFor(fd, binding.POLLOUT, 0) > 0
}

export type PeerState = 'open' | 'ended' | 'gone'

/**
 * Polls the state of a connection whose write side is open, even if it has no reader.
 * - `gone`: nothing can be sent, because the client reset the connection, closed a Unix socket, or
 *   timed out.
 * - `ended`: the client has half-closed (detected on Linux, macOS and FreeBSD).
 * - `open`: otherwise.
 *
 * Never blocks or throws.
 */
export function pollPeerState(fd: number): PeerState {
  const events = binding.pollIn(fd)
  if (events <= 0) return 'open'
  if ((events & binding.POLLERR) !== 0) return 'gone'
  if ((events & binding.POLLHUP) !== 0) return isOnlyHalfClosed(fd) ? 'ended' : 'gone'
  return (events & binding.POLLRDHUP) !== 0 ? 'ended' : 'open'
}

/**
 * Whether a POLLHUP stands for a mere FIN. macOS reports that like a reset, but its getpeername
 * fails only once both directions are closed.
 */
function isOnlyHalfClosed(fd: number): boolean {
  return process.platform === 'darwin' && typeof binding.getPeerName(fd) !== 'number'
}

/**
 * Whether the client of an accepted connection disconnected while it waited. A reset counts, but on
 * macOS only with `countsClose`. With that, so does closing a Unix socket, or a FIN long after the
 * request (see `hasClientGivenUp`). False if the system cannot tell. Call it before sending
 * anything. Never blocks or throws.
 */
export function isClientGone(fd: number, countsClose: boolean): boolean {
  const events = binding.pollIn(fd)
  if (events <= 0) return false
  if ((events & binding.POLLERR) !== 0) return true
  if (!countsClose) return false
  if ((events & binding.POLLHUP) !== 0) return !isOnlyHalfClosed(fd)
  return (events & binding.POLLRDHUP) !== 0 && hasClientGivenUp(fd)
}

/**
 * Closes a descriptor; close any watch on it first. EINTR and EIO are ignored, because the
 * descriptor is closed anyway and a retry could close another file.
 * @throws SystemError (EBADF), which means a bug in the caller, such as a double close
 */
export function close(fd: number): void {
  const result = binding.close(fd)
  if (result < 0 && errnoName(result) === 'EBADF') throwIfErrno(result, 'close', `descriptor ${fd}`)
}

/**
 * Sets or clears O_NONBLOCK. The flag belongs to the open file description, so it changes for every
 * process that shares it.
 * @throws SystemError
 */
export function setNonBlocking(fd: number, on: boolean): void {
  const flags = readStatusFlags(fd)
  const newFlags = on ? flags | binding.O_NONBLOCK : flags & ~binding.O_NONBLOCK
  if (newFlags === flags) return
  throwIfErrno(binding.setStatusFlags(fd, newFlags), 'setting descriptor flags', `descriptor ${fd}`)
}

/**
 * Whether O_NONBLOCK is set.
 * @throws SystemError
 */
export function isNonBlocking(fd: number): boolean {
  return (readStatusFlags(fd) & binding.O_NONBLOCK) !== 0
}

function readStatusFlags(fd: number): number {
  return throwIfErrno(binding.getStatusFlags(fd), 'reading descriptor flags', `descriptor ${fd}`)
}

/**
 * Sets FD_CLOEXEC, so that child processes do not inherit the descriptor.
 * @throws SystemError
 */
export function setCloseOnExec(fd: number): void {
  throwIfErrno(binding.setCloseOnExec(fd), 'setting close-on-exec', `descriptor ${fd}`)
}

/** The inode of an open file, in decimal. Throws if there is no such descriptor. */
export function inodeOf(fd: number): string {
  return String(fstatSync(fd, { bigint: true }).ino)
}
