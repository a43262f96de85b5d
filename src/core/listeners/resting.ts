/**
 * Backs off from a listener while accepting is pointless, so that failures do not cause a busy
 * loop.
 */

import type { Step } from '../step.js'
import type { ListenerState } from './listener-record.js'

/** The maximum retry delay, and the pause when a resource is short (as in OpenSSH and HAProxy). */
const longestRest = 100

/** Stops polling the listener for new connections. */
export function unwatch({ effects }: Step, listener: ListenerState): void {
  if (listener.watched) effects.push({ type: 'unwatch', listener: listener.number })
  listener.watched = false
}

/**
 * Pauses the listener for 100 ms. `code` is reported once, until a kid accepts again. Without a
 * `code`, the cause is reported elsewhere.
 */
export function rest(step: Step, listener: ListenerState, code?: string): void {
  if (code !== undefined) sayResting(step, listener, code)
  listener.restUntil = step.now + longestRest
}

function sayResting({ effects }: Step, listener: ListenerState, code: string): void {
  if (!listener.saidResting)
    effects.push({ type: 'listenerRests', listener: listener.number, code })
  listener.saidResting = true
}

/**
 * Schedules a retry when all idle kids have answered 0 although the backlog is not empty. The delay
 * doubles from 1 ms to 100 ms until a kid accepts, and reaching 100 ms is reported. A kid that
 * becomes idle in the meantime is ordered immediately.
 */
export function retryLater(step: Step, listener: ListenerState): void {
  if (listener.retryAt !== Number.POSITIVE_INFINITY) return
  listener.retryWait = Math.min(longestRest, Math.max(1, listener.retryWait * 2))
  listener.retryAt = step.now + listener.retryWait
  if (listener.retryWait === longestRest) sayResting(step, listener, 'EAGAIN')
}

/**
 * Begins a new attempt, in which kids that answered 0 may be ordered again. `hasRecovered`: a kid
 * has accepted, so the backoff is reset.
 */
export function newAttempt(listener: ListenerState, isOver = false): void {
  listener.attempt++
  listener.retryAt = Number.POSITIVE_INFINITY
  if (!isOver) return
  listener.retryWait = 0
  listener.saidResting = false
}
