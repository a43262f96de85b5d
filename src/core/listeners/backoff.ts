/**
 * Backs off from a listener while accepting is pointless, so that failures do not cause a busy
 * loop.
 */

import type { Step } from '../step.js'
import type { ListenerState } from './listener-record.js'

/** The maximum retry delay, and the pause when a resource is short (as in OpenSSH and HAProxy). */
const maxBackoffMs = 100

/** Stops polling the listener for new connections. */
export function unwatchListener({ effects }: Step, listener: ListenerState): void {
  if (listener.watched) effects.push({ type: 'unwatch', listener: listener.number })
  listener.watched = false
}

/**
 * Pauses the listener for 100 ms. `code` is reported once, until a kid accepts again. Without a
 * `code`, the cause is reported elsewhere.
 */
export function backOffListener(step: Step, listener: ListenerState, code?: string): void {
  if (code !== undefined) reportBackoff(step, listener, code)
  listener.backoffUntil = step.now + maxBackoffMs
}

function reportBackoff({ effects }: Step, listener: ListenerState, code: string): void {
  if (!listener.backoffReported)
    effects.push({ type: 'listenerBackoff', listener: listener.number, code })
  listener.backoffReported = true
}

/**
 * Schedules a retry when all idle kids have answered 0 although the backlog is not empty. The delay
 * doubles from 1 ms to 100 ms until a kid accepts, and reaching 100 ms is reported. A kid that
 * becomes idle in the meantime is ordered immediately.
 */
export function scheduleAcceptRetry(step: Step, listener: ListenerState): void {
  if (listener.retryAt !== Number.POSITIVE_INFINITY) return
  listener.retryDelayMs = Math.min(maxBackoffMs, Math.max(1, listener.retryDelayMs * 2))
  listener.retryAt = step.now + listener.retryDelayMs
  if (listener.retryDelayMs === maxBackoffMs) reportBackoff(step, listener, 'EAGAIN')
}

/**
 * Begins a new attempt, in which kids that answered 0 may be ordered again. `hasRecovered`: a kid
 * has accepted, so the backoff is reset.
 */
export function beginAcceptAttempt(listener: ListenerState, hasRecovered = false): void {
  listener.attempt++
  listener.retryAt = Number.POSITIVE_INFINITY
  if (!hasRecovered) return
  listener.retryDelayMs = 0
  listener.backoffReported = false
}
