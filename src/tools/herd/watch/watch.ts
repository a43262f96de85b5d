/** `preforkd herd watch`: looks at any running server once a second and prints what its kids did. */

import { setTimeout as pause } from 'node:timers/promises'
import { UsageError } from '../../../errors.js'
import { heading, linesOf, unseen } from './rates.js'
import { type Sample, startOf, takeSample } from './sample.js'

/** How to watch, and where to write. */
export interface WatchOptions {
  /** How many times to look, once a second; Infinity: until the signal. */
  readonly seconds: number
  readonly write: (text: string) => void
  /** Ends it. */
  readonly signal: AbortSignal
  /** The height of the terminal, if each picture replaces the last one. undefined: plain lines. */
  readonly rows?: number | undefined
  /** Milliseconds from one look to the next; a second by default. */
  readonly beat?: number
}

/** Moves the cursor to the top left corner and clears the screen. */
const anew = '\u001b[H\u001b[J'

/** How many lines are not for kids: heading, parent, total, and some for backlogs and remarks. */
const otherLines = 8

/**
 * Watches a process and its kids. Settles when the time is over, when the signal comes, or when the process has ended,
 * which is printed. @throws UsageError if there is no such process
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
      // Only the signal makes this throw.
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
