/** Finds the error that has caused a crash, and emits the event `crash`. */

import { performance } from 'node:perf_hooks'
import { isFailure } from '../../core/kids/ending.js'
import type { OutputSummary } from '../kids/kid-output.js'
import type { KidExit } from '../kids/kid-process.js'
import { describeExit } from '../reporting/log-lines.js'
import type { ServerLifecycle } from './lifecycle.js'
import type { DeadKid } from './startup-exits.js'

/**
 * An app may shut down gracefully after an error. An error older than this did not cause the crash.
 */
const maxErrorAgeMs = 30_000

/**
 * Call this when a kid has exited. Its last output may still be in its pipes, so this returns a
 * function that reads the app's error later. The error is empty if none explains the exit.
 */
export function captureCrashError(exit: KidExit, output: OutputSummary | undefined): () => string {
  const cutoff = performance.now() - maxErrorAgeMs
  // V8 aborts after a fatal error. Other signals come without a message.
  const mayHaveMessage = exit.signal === null || exit.signal === 'SIGABRT'
  return () => {
    const error = mayHaveMessage ? output?.lastError : undefined
    return error !== undefined && error.readAt >= cutoff ? error.message : ''
  }
}

/**
 * Call this while a dead kid's record still exists. If the kid has failed, returns a function that
 * emits `crash`, for when its output has been read.
 */
export function prepareCrashEvent(
  { parent, reporter }: ServerLifecycle,
  dead: DeadKid,
): (() => void) | undefined {
  const { kid, pid, exit, ending, output } = dead
  const record = parent?.state.kids.get(kid)
  if (record === undefined || !isFailure(ending)) return undefined
  const { code, signal } = exit
  const lost = record.held + record.parked + record.detached
  const readError = captureCrashError(exit, output)
  const how = describeExit(exit)
  return () =>
    reporter.emit('crash', { kid, pid, ending, code, signal, how, error: readError(), lost })
}
