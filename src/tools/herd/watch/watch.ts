/**
 * `preforkd herd watch`: samples any running server once per second and prints its kids' activity.
 */

import { setTimeout as pause } from 'node:timers/promises'
import { UsageError } from '../../../errors.js'
import { heading, linesOf, unseen } from './rates.js'
import { type Sample, startOf, takeSample } from './sample.js'

export interface WatchOptions {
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
  readonly beat?: number
}

/** Moves the cursor to the top left corner and clears the screen. */
const anew = '\u001b[H\u001b[J'

/** Lines reserved for the header, the parent, the total, backlogs and remarks. */
const otherLines = 8

/**
 * Watches a process and its kids. Resolves when the time is up, the signal aborts, or the process
 * exits, which is reported.
 * @throws UsageError if the process does not exist
 */
export async function watch(pid: number, options: WatchOptions): Promise<void> {
  const { seconds, write, signal, rows, beat = 1000 } = options
  const startedAt = startOf(pid)
  let before = takeSample(pid, startedAt)
  if (before === undefined) throw new UsageError(`there is no process ${pid}`)
  let told = ''
  if (rows === undefined) write(`${'time'.padEnd(9)}${heading}\n`)
  let next = performance.now()
  for (let i = 0; i < seconds && !signal.aborted; i++) {
    next = Math.max(next + beat, performance.now())
    try {
      await pause(next - performance.now(), undefined, { signal })
    } catch {
      // The signal was aborted; nothing else can throw here.
      return
    }
    const after = takeSample(pid, startedAt)
    if (after === undefined) {
      write(`process ${pid} has exited\n`)
      return
    }
    const remarks = unseen(after)
    if (rows === undefined) {
      // Print remarks only when they change.
      const fresh = remarks.join('\n') === told ? [] : remarks
      write(plainText([...linesOf(before, after), ...fresh]))
      told = remarks.join('\n')
    } else {
      write(picture(before, after, remarks, rows))
    }
    before = after
  }
}

function plainText(lines: readonly string[]): string {
  const time = new Date().toISOString().slice(11, 19)
  return lines.map((line) => `${time} ${line}\n`).join('')
}

function picture(before: Sample, after: Sample, remarks: readonly string[], rows: number): string {
  const most = Math.max(1, rows - otherLines - after.listeners.length - remarks.length)
  return `${anew}${[heading, ...linesOf(before, after, most), ...remarks].join('\n')}\n`
}
