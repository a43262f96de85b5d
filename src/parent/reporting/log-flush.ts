/**
 * Gets the last lines of a log to their reader when a server stops. A slow reader is waited for, but
 * a stalled one must not prevent the exit.
 */

import { performance } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import pTimeout from 'p-timeout'
import { exitImmediately } from '../../system/processes/process.js'
import type { WriteProgress } from '../loop/features.js'
import { type LineWriter, streamWriteBytes } from './line-writer.js'

/** A reader has stalled if a write takes this long, or this long per 64 KiB if it is larger. */
const stallTimeoutMs = 5_000
const pollIntervalMs = 10
/** How long to wait for the last lines when a log is closed. That is all a quick stop waits. */
const flushTimeoutMs = 1_000
/** How long to wait for the report of a loss after that, if the reader still makes progress. */
const reportTimeoutMs = 500

/**
 * Waits while any of the writers has lines and its reader makes progress. It leaves enough time to
 * close the log before `deadline`, a time of `performance.now()`.
 */
export async function waitForSlowReaders(
  writers: readonly WriteProgress[],
  deadline: number,
  isCanceled: () => boolean,
): Promise<void> {
  const waitUntil = deadline - flushTimeoutMs - reportTimeoutMs
  const isProgressing = (writer: WriteProgress) =>
    writer.isWriting &&
    !hasStalled(writer, stallTimeoutMs * Math.max(1, writer.writeSize / streamWriteBytes))
  const isWaiting = () => !isCanceled() && performance.now() < waitUntil
  while (isWaiting() && writers.some(isProgressing)) {
    for (const writer of writers) writer.useSmallWrites()
    await sleep(pollIntervalMs)
  }
}

/**
 * Flushes and closes writers. If one takes too long, its remaining lines are dropped, and
 * `onLinesLost` gets their number. It may still write to any of the writers. Never rejects.
 */
export async function closeWriters(
  writers: readonly LineWriter[],
  onLinesLost: (maxLines: number) => void,
): Promise<void> {
  const isFlushed = await settlesWithin(
    writers.map((writer) => writer.flushed()),
    flushTimeoutMs,
  )
  const stalled = writers.filter((writer) => hasStalled(writer, flushTimeoutMs))
  const lostLines = isFlushed
    ? 0
    : writers.reduce((sum, writer) => sum + writer.dropUnwrittenLines(), 0)
  if (lostLines > 0) onLinesLost(lostLines)
  const closed = writers.flatMap((writer) => {
    const closing = writer.close()
    return stalled.includes(writer) ? [] : [closing]
  })
  await settlesWithin(closed, reportTimeoutMs)
  if (!writers.some(({ isWriting }) => isWriting)) return
  // A normal exit would wait for the thread that is stuck in write(2).
  if (!process.listeners('exit').includes(exitImmediately))
    process.prependOnceListener('exit', exitImmediately)
}

function hasStalled({ isWriting, lastProgressAt }: WriteProgress, timeoutMs: number): boolean {
  return isWriting && performance.now() - lastProgressAt >= timeoutMs
}

function settlesWithin(promises: Promise<void>[], milliseconds: number): Promise<boolean> {
  const allSettled = Promise.all(promises).then(() => true)
  return pTimeout(allSettled, { milliseconds, fallback: () => false })
}
