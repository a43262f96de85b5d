/** Observes the promises of a test, and keeps track of the pipes that it opens. */

import { readlinkSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { openPipe, type Pipe } from '../../../src/system/descriptors.js'
import { listOpenFds } from '../../support/harness/processes.js'

/** Whether a promise has settled after one turn of the event loop. */
export function hasSettled(promise: Promise<unknown>): Promise<boolean> {
  const yes = () => true
  return Promise.race([promise.then(yes, yes), nextTurn().then(() => false)])
}

/** Returns a function that counts the fds for the pipe or socket behind `fd`, even after reuse. */
export function trackFile(fd: number): () => number {
  const suffix = ` -> ${readlinkSync(`/proc/self/fd/${fd}`)}`
  return () => listOpenFds().filter((entry) => entry.endsWith(suffix)).length
}

/** An `OpenPipe` that fails with EMFILE after `maxPipes`, and the number of ends still open. */
export function trackPipes(maxPipes = Number.POSITIVE_INFINITY) {
  const counters: (() => number)[] = []
  return {
    open(): Pipe {
      if (counters.length >= maxPipes) throw new Error('EMFILE')
      const pipe = openPipe()
      counters.push(trackFile(pipe.readFd))
      return pipe
    },
    countOpenEnds: () => counters.reduce((sum, count) => sum + count(), 0),
  }
}
