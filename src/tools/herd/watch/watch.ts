/**
 * `preforkd herd watch`: samples any running server once per second and prints its kids' activity.
 */

import { setTimeout as pause } from 'node:timers/promises'
import { UsageError } from '../../../common/errors.js'
import { describeLimitations, formatInterval, headerRow } from './rates.js'
import { processStartTime, type Sample, takeSample } from './sample.js'

interface WatchOptions {
  /** The number of samples to print; Infinity to run until `signal` aborts. */
  readonly seconds: number
  readonly write: (text: string) => void
  /** Stops watching. */
  readonly signal: AbortSignal
  /**
   * The terminal height, to redraw the screen for each sample. If undefined, lines are appended
   * instead.
   */
  readonly rows?: number | undefined
  /** The sampling interval in milliseconds. Defaults to 1000. */
  readonly intervalMs?: number
}

/** Moves the cursor to the top left corner and clears the screen. */
const clearScreen = '\u001b[H\u001b[J'

/** Lines reserved for the header, the parent, the total, backlogs and remarks. */
const reservedLines = 8

/**
 * Watches a process and its kids. Resolves when the time is up, the signal aborts, or the process
 * exits, which is reported.
 * @throws UsageError if the process does not exist
 */
export async function watchProcess(pid: number, options: WatchOptions): Promise<void> {
  const { seconds, write, signal, rows, intervalMs = 1000 } = options
  const startedAt = processStartTime(pid)
  let before = takeSample(pid, startedAt)
  if (before === undefined) throw new UsageError(`there is no process ${pid}`)
  let lastRemarks = ''
  if (rows === undefined) write(`${'time'.padEnd(9)}${headerRow}\n`)
  let next = performance.now()
  for (let i = 0; i < seconds && !signal.aborted; i++) {
    next = Math.max(next + intervalMs, performance.now())
    try {
      await pause(Math.max(0, next - performance.now()), undefined, { signal })
    } catch {
      // The signal was aborted; nothing else can throw here.
      return
    }
    const after = takeSample(pid, startedAt)
    if (after === undefined) {
      write(`process ${pid} has exited\n`)
      return
    }
    const remarks = describeLimitations(after)
    if (rows === undefined) {
      // Print remarks only when they change.
      const newRemarks = remarks.join('\n') === lastRemarks ? [] : remarks
      write(withTimestamps([...formatInterval(before, after), ...newRemarks]))
      lastRemarks = remarks.join('\n')
    } else {
      write(renderScreen(before, after, remarks, rows))
    }
    before = after
  }
}

function withTimestamps(lines: readonly string[]): string {
  const time = new Date().toISOString().slice(11, 19)
  return lines.map((line) => `${time} ${line}\n`).join('')
}

function renderScreen(
  before: Sample,
  after: Sample,
  remarks: readonly string[],
  rows: number,
): string {
  const maxKids = Math.max(1, rows - reservedLines - after.listeners.length - remarks.length)
  return `${clearScreen}${[headerRow, ...formatInterval(before, after, maxKids), ...remarks].join('\n')}\n`
}
