/** The lab's own addon: system calls that block, and memory that processes share. Only this file uses that addon. */

import { loadAddon } from '../../../system/addon.js'
import { close } from '../../../system/descriptors.js'
import { errnoName, orThrow } from '../../../system/errno.js'

/** A value, or a negated errno. Calls that wait block the whole process. */
type Result = number

/** Each function makes one system call. It retries nothing and trusts its arguments. */
interface Calls {
  acceptBlocking(fd: number): Result
  epollCreate(): Result
  epollAdd(epollFd: number, fd: number, exclusive: boolean): Result
  epollWait(epollFd: number, milliseconds: number): Result
  lockWaiting(fd: number): Result
  unlock(fd: number): Result
  sleep(microseconds: number): Result
  timerSlack(nanoseconds: number): Result
  memoryFile(): Result
  mapShared(fd: number, size: number): ArrayBuffer | Result
}

const calls = loadAddon<Calls>('herd')

/**
 * Accepts a connection, and waits for one if the listener is blocking. Returns its descriptor, close-on-exec and blocking,
 * or a negated errno. Never throws.
 */
export function acceptBlocking(listenerFd: number): number {
  return calls.acceptBlocking(listenerFd)
}

/** Opens an epoll, close-on-exec. @throws SystemError (EMFILE) */
export function openEpoll(): number {
  return orThrow(calls.epollCreate(), 'epoll_create1')
}

/**
 * Adds a descriptor to an epoll, level-triggered, for reading. `exclusive`: the kernel wakes only one or some of the
 * waiting processes. Returns 0 or a negated errno. Never throws.
 */
export function addToEpoll(epollFd: number, fd: number, exclusive: boolean): number {
  return calls.epollAdd(epollFd, fd, exclusive)
}

/**
 * Waits for at most `milliseconds`; negative means no limit. Returns a ready descriptor or a negated errno. Never throws.
 */
export function waitOnEpoll(epollFd: number, milliseconds: number): number {
  return calls.epollWait(epollFd, milliseconds)
}

/** Takes an exclusive lock on an open file, and waits for it. Returns 0 or a negated errno. Never throws. */
export function lockWaiting(fd: number): number {
  return calls.lockWaiting(fd)
}

/** Releases the lock of `lockWaiting`. Returns 0 or a negated errno. Never throws. */
export function unlock(fd: number): number {
  return calls.unlock(fd)
}

/** Puts the whole process to sleep. Returns 0 or a negated errno. Never throws. */
export function sleep(microseconds: number): number {
  return calls.sleep(microseconds)
}

/** Sets how many nanoseconds too late this thread's waits may end (50,000 by default). @throws SystemError */
export function setTimerSlack(nanoseconds: number): void {
  orThrow(calls.timerSlack(nanoseconds), 'prctl')
}

/** Opens an empty file in memory without a name, close-on-exec. @throws SystemError, also if the addon does not load */
export function openMemory(): number {
  return orThrow(calls.memoryFile(), 'memfd_create')
}

/** The first `size` bytes of a file, shared by all processes that map them. @throws SystemError */
export function mapShared(fd: number, size: number): ArrayBuffer {
  return orThrow(calls.mapShared(fd, size), 'mmap')
}

/** Why EPOLLEXCLUSIVE cannot be used here; undefined if it can. @throws SystemError */
export function whyNoExclusive(listenerFd: number): string | undefined {
  const epollFd = openEpoll()
  try {
    const result = addToEpoll(epollFd, listenerFd, true)
    if (result >= 0) return undefined
    return `the system rejects EPOLLEXCLUSIVE with ${errnoName(result)} (it requires Linux 4.5)`
  } finally {
    close(epollFd)
  }
}
