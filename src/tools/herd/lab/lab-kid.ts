/**
 * A minimal kid for the lab: one loop over blocking system calls. The strategies differ only in how
 * kids wait, and so in which of them wake up.
 */

import { openSync } from 'node:fs'
import { close, poll, read, write } from '../../../system/descriptors.js'
import { errnoName, negatedErrno } from '../../../system/errno.js'
import { kidFds, statusCodes } from './lab-protocol.js'
import { counterOffsets, openCounters } from './shared-counters.js'
import {
  acceptBlocking,
  epollAdd,
  epollWait,
  lockWaiting,
  openEpoll,
  sleep,
  unlock,
} from './syscalls.js'

const [strategy = '', memoryPath = '', number = ''] = process.argv.slice(2)
const kidNumber = Number(number)
const { listener, commands, statuses } = kidFds
const sharedCounters = openCounters(memoryPath)
const { cells } = sharedCounters
const slotOffset = sharedCounters.slotOffset(kidNumber)
const buffer = Buffer.alloc(1)
const reply = Buffer.from('x')

const EAGAIN = negatedErrno('EAGAIN')

/**
 * Returns a function that waits according to the strategy and then accepts. That function returns a
 * file descriptor or a negated errno.
 */
function createAcceptor(name: string): () => number {
  switch (name) {
    case 'accept':
    case 'reuseport':
      return () => {
        const fd = acceptBlocking(listener)
        countWakeup()
        return fd
      }
    case 'poll': {
      const fds = Int32Array.of(listener)
      return () => {
        checkResult(poll(fds, -1), 'poll')
        countWakeup()
        return acceptBlocking(listener)
      }
    }
    case 'epoll':
    case 'epollexclusive': {
      const epoll = openEpoll()
      checkResult(epollAdd(epoll, listener, name === 'epollexclusive'), 'epoll_ctl')
      return () => {
        checkResult(epollWait(epoll, -1), 'epoll_wait')
        countWakeup()
        return acceptBlocking(listener)
      }
    }
    case 'flock': {
      // Open the file separately: a flock belongs to the open file description, so each kid needs
      // its own.
      const lock = openSync(memoryPath, 'r+')
      return () => {
        checkResult(lockWaiting(lock), 'flock')
        const fd = acceptBlocking(listener)
        countWakeup()
        checkResult(unlock(lock), 'flock')
        return fd
      }
    }
    case 'command':
    case 'queue':
      return () => {
        const bytes = checkResult(read(commands, buffer), 'reading an order')
        // EOF: the lab's parent has exited, so the lab is shutting down.
        if (bytes === 0) process.exit(0)
        countWakeup()
        const fd = acceptBlocking(listener)
        sendStatus(fd >= 0 ? statusCodes.accepted : statusCodes.nothing)
        return fd
      }
    default:
      throw new Error(`no strategy ${name}`)
  }
}

function increment(counter: number): void {
  cells[slotOffset + counter] = (cells[slotOffset + counter] as number) + 1
}

function countWakeup(): void {
  increment(counterOffsets.waits)
}

/**
 * Returns the result of a system call, or throws on any error except EINTR. None of these calls
 * fails on a healthy system.
 */
function checkResult(result: number, call: string): number {
  if (result < 0 && errnoName(result) !== 'EINTR') {
    throw new Error(`${call} failed with ${errnoName(result)}`)
  }
  return result
}

function sendStatus(status: number): void {
  buffer[0] = kidNumber | status
  checkResult(write(statuses, buffer), 'writing a status')
}

/** Serves one connection. Its first byte is the number of milliseconds of simulated work. */
function serveConnection(fd: number): void {
  // These calls fail if the client has disconnected, which is safe to ignore.
  if (read(fd, buffer) === 1) {
    const workMs = buffer[0] as number
    if (workMs > 0) sleep(workMs * 1000)
    write(fd, reply)
  }
  close(fd)
}

const acceptOne = createAcceptor(strategy)
const hasParent = strategy === 'command' || strategy === 'queue'
if (hasParent) sendStatus(statusCodes.idle)
sharedCounters.markReady(kidNumber)
for (;;) {
  const fd = acceptOne()
  if (fd >= 0) {
    increment(counterOffsets.accepted)
    serveConnection(fd)
    if (hasParent) sendStatus(statusCodes.idle)
  } else if (fd === EAGAIN) {
    increment(counterOffsets.empty)
  } else if (errnoName(fd) !== 'ECONNABORTED') {
    checkResult(fd, 'accept')
  }
}
