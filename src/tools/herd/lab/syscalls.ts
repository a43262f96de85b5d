/**
 * Wraps the lab's native addon, which provides blocking system calls and shared memory. No other
 * file uses the addon.
 */

import { loadAddon } from '../../../system/addon.js'
import { close } from '../../../system/descriptors.js'
import { errnoName, throwIfErrno } from '../../../system/errno.js'

/** A return value or a negated errno. Blocking calls block the whole process. */
type SyscallResult = number

/** Each function makes one system call, without retries or argument checks. */
interface HerdAddon {
  acceptBlocking(fd: number): SyscallResult
  epollCreate(): SyscallResult
  epollAdd(epollFd: number, fd: number, exclusive: boolean): SyscallResult
  epollWait(epollFd: number, milliseconds: number): SyscallResult
  lockWaiting(fd: number): SyscallResult
  unlock(fd: number): SyscallResult
  sleep(microseconds: number): SyscallResult
  timerSlack(nanoseconds: number): SyscallResult
  memoryFile(): SyscallResult
  mapShared(fd: number, size: number): ArrayBuffer | SyscallResult
}

const addon = loadAddon<HerdAddon>('herd')

/**
 * Accepts a connection, and waits for one if the listener is blocking. Returns a blocking,
 * close-on-exec file descriptor, or a negated errno. Never throws.
 */
export function acceptBlocking(listenerFd: number): number {
  return addon.acceptBlocking(listenerFd)
}

/**
 * Creates a close-on-exec epoll instance.
 * @throws SystemError (EMFILE)
 */
export function openEpoll(): number {
  return throwIfErrno(addon.epollCreate(), 'epoll_create1')
}

/**
 * Adds a file descriptor to an epoll instance for level-triggered reads. `exclusive` sets
 * EPOLLEXCLUSIVE, so that the kernel does not wake all waiters. Returns 0 or a negated errno. Never
 * throws.
 */
export function addToEpoll(epollFd: number, fd: number, exclusive: boolean): number {
  return addon.epollAdd(epollFd, fd, exclusive)
}

/**
 * Calls epoll_wait; a negative timeout means no limit. Returns a ready file descriptor or a negated
 * errno. Never throws.
 */
export function waitOnEpoll(epollFd: number, milliseconds: number): number {
  return addon.epollWait(epollFd, milliseconds)
}

/**
 * Blocks until it has an exclusive flock on the file. Returns 0 or a negated errno. Never throws.
 */
export function lockExclusive(fd: number): number {
  return addon.lockWaiting(fd)
}

/** Releases the lock taken by `lockExclusive`. Returns 0 or a negated errno. Never throws. */
export function unlock(fd: number): number {
  return addon.unlock(fd)
}

/** Puts the whole process to sleep. Returns 0 or a negated errno. Never throws. */
export function sleep(microseconds: number): number {
  return addon.sleep(microseconds)
}

/**
 * Sets the timer slack of this thread (50,000 ns by default).
 * @throws SystemError
 */
export function setTimerSlack(nanoseconds: number): void {
  throwIfErrno(addon.timerSlack(nanoseconds), 'prctl')
}

/**
 * Creates an empty, close-on-exec memfd.
 * @throws SystemError, also if the addon fails to load
 */
export function createMemfd(): number {
  return throwIfErrno(addon.memoryFile(), 'memfd_create')
}

/**
 * Maps the first `size` bytes of a file as shared memory.
 * @throws SystemError
 */
export function mapShared(fd: number, size: number): ArrayBuffer {
  return throwIfErrno(addon.mapShared(fd, size), 'mmap')
}

/**
 * Returns why EPOLLEXCLUSIVE is unavailable, or undefined if it works.
 * @throws SystemError
 */
export function checkEpollExclusive(listenerFd: number): string | undefined {
  const epollFd = openEpoll()
  try {
    const result = addToEpoll(epollFd, listenerFd, true)
    if (result >= 0) return undefined
    return `the system rejects EPOLLEXCLUSIVE with ${errnoName(result)} (it requires Linux 4.5)`
  } finally {
    close(epollFd)
  }
}
