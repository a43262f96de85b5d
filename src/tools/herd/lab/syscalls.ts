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
  /** Waits if the listener is blocking. Returns a blocking, close-on-exec file descriptor. */
  acceptBlocking(listenerFd: number): SyscallResult
  epollCreate(): SyscallResult
  /**
   * Adds a file descriptor for level-triggered reads. `exclusive` sets EPOLLEXCLUSIVE, so that the
   * kernel does not wake all waiters.
   */
  epollAdd(epollFd: number, fd: number, exclusive: boolean): SyscallResult
  /** Returns a ready file descriptor. A negative timeout means no limit. */
  epollWait(epollFd: number, milliseconds: number): SyscallResult
  /** Blocks until it has an exclusive flock on the file. */
  lockWaiting(fd: number): SyscallResult
  unlock(fd: number): SyscallResult
  /** Puts the whole process to sleep. */
  sleep(microseconds: number): SyscallResult
  timerSlack(nanoseconds: number): SyscallResult
  memoryFile(): SyscallResult
  mapShared(fd: number, size: number): ArrayBuffer | SyscallResult
}

const addon = loadAddon<HerdAddon>('herd')

/** The calls that never throw. Their callers handle each errno. */
export const { acceptBlocking, epollAdd, epollWait, lockWaiting, unlock, sleep } = addon

/**
 * Creates a close-on-exec epoll instance.
 * @throws SystemError (EMFILE)
 */
export function openEpoll(): number {
  return throwIfErrno(addon.epollCreate(), 'epoll_create1')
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
    const result = epollAdd(epollFd, listenerFd, true)
    if (result >= 0) return undefined
    return `the system rejects EPOLLEXCLUSIVE with ${errnoName(result)} (it requires Linux 4.5)`
  } finally {
    close(epollFd)
  }
}
