/**
 * Keeps an exception at the edge of the parent (output, figures, the admin interface, hooks) from
 * ending the server. An exception in the core is fatal even inside a guard: see `AcceptLoop`.
 */

import { performance } from 'node:perf_hooks'
import type { EventLogger, LogEvent } from '../../common/log-events.js'

/** A failure that a client or a kid can trigger may repeat thousands of times per second. */
const repeatedErrorIntervalMs = 10_000

/** Logs an error of any shape. Never throws. */
export function logError(log: EventLogger, event: LogEvent, message: string, err: unknown): void {
  // pino's serializer throws for some values, and the user's own logger may throw for all.
  for (const fields of [{ err }, {}]) {
    try {
      log.error({ event, ...fields }, message)
      return
    } catch {}
  }
}

/** Returns a function that logs "`activity` failed", at most once in 10 s. */
export function createErrorLog(log: EventLogger, activity: string): (error: unknown) => void {
  let nextLogAt = Number.NEGATIVE_INFINITY
  let skippedCount = 0
  return (error) => {
    const now = performance.now()
    if (now < nextLogAt) {
      skippedCount++
      return
    }
    const suffix =
      skippedCount === 0 ? '' : `, and ${skippedCount} more times since the last report`
    logError(log, 'parent.internal_error', `${activity} failed${suffix}`, error)
    nextLogAt = now + repeatedErrorIntervalMs
    skippedCount = 0
  }
}

/** Wraps a function, so that it logs an exception and returns undefined instead. */
export function withErrorLogging<Args extends unknown[], Result>(
  log: EventLogger,
  activity: string,
  action: (...args: Args) => Result,
): (...args: Args) => Result | undefined {
  const onError = createErrorLog(log, activity)
  return (...args) => {
    try {
      return action(...args)
    } catch (error) {
      onError(error)
      return undefined
    }
  }
}
