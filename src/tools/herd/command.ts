/**
 * `preforkd herd`: runs the thundering herd lab and prints its tables. With --out it also writes
 * the records and a report.
 */

import { appendFileSync, existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { exitCodes, SystemError, UsageError } from '../../errors.js'
import type { HerdTexts } from './flags.js'
import { checkGrants, readLabOptions } from './lab/lab-options.js'
import { type Progress, runLab } from './lab.js'
import type { ResultLine, RunLine } from './results.js'
import { writeReport } from './show/write-report.js'
import { formatTables } from './table.js'

/** Interval between progress lines when stderr is not a TTY. */
const progressBeat = 10_000

/** Runs the lab and resolves to the exit code. Throws UsageError before it starts any process. */
export async function runHerd(texts: HerdTexts): Promise<number> {
  if (process.platform !== 'linux') {
    throw new UsageError(`herd measures the Linux kernel: it cannot run on ${process.platform}`)
  }
  const options = readLabOptions(texts, () => Math.floor(Math.random() * 1_000_000))
  checkGrants(options)
  const records = texts.out === undefined ? undefined : openRecords(texts.out)
  const lines: ResultLine[] = []
  const interrupted = new AbortController()
  const interrupt = () => {
    // A second signal exits immediately. The lab's child processes exit with this one.
    if (interrupted.signal.aborted) process.exit(exitCodes.failed)
    interrupted.abort()
  }
  process.on('SIGINT', interrupt).on('SIGTERM', interrupt)
  const progress = new ProgressLine()
  try {
    await runLab(
      options,
      {
        line: (line) => {
          lines.push(line)
          if (records !== undefined) appendLine(records, line)
        },
        progress: (now) => progress.show(now),
      },
      interrupted.signal,
    )
  } finally {
    progress.end()
    process.off('SIGINT', interrupt).off('SIGTERM', interrupt)
    tell(lines, texts.out, interrupted.signal.aborted)
  }
  return exitCodes.stopped
}

/** Prints and writes the results so far, even after an interruption or a failure. */
function tell(lines: readonly ResultLine[], out: string | undefined, interrupted: boolean): void {
  const [run, ...others] = lines
  if (run?.type !== 'run') return
  process.stdout.write(`${formatTables(lines)}\n`)
  if (interrupted) process.stderr.write('preforkd herd: interrupted; the results are partial\n')
  if (out === undefined) return
  const all: [RunLine, ...ResultLine[]] = [run, ...others]
  process.stderr.write(`preforkd herd: report written to ${writeReport(out, all)}\n`)
}

/** Creates an empty results.jsonl and returns its path. */
function openRecords(directory: string): string {
  const file = join(directory, 'results.jsonl')
  if (existsSync(file)) {
    throw new UsageError(
      `--out ${directory} already contains a results.jsonl: choose another directory`,
    )
  }
  try {
    mkdirSync(directory, { recursive: true })
    writeFileSync(file, '', { flag: 'wx' })
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    throw new UsageError(`--out ${directory} is not writable: ${code}`)
  }
  return file
}

function appendLine(file: string, line: ResultLine): void {
  try {
    appendFileSync(file, `${JSON.stringify(line)}\n`)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    throw new SystemError('writing a record', code ?? String(error), file)
  }
}

/** Shows progress on stderr: one updating line on a TTY, otherwise a new line periodically. */
class ProgressLine {
  #shown = Number.NEGATIVE_INFINITY
  #written = false

  show({ unit, done, of, left }: Progress): void {
    const { strategy, kids, round } = unit
    const text = `${done} of ${of} done, ${inWords(left)} left: ${strategy}, ${kids} ${kids === 1 ? 'kid' : 'kids'}, round ${round}`
    if (process.stderr.isTTY) {
      process.stderr.write(`\r\x1b[K${text}`)
      this.#written = true
    } else if (performance.now() - this.#shown > progressBeat) {
      this.#shown = performance.now()
      process.stderr.write(`${text}\n`)
    }
  }

  end(): void {
    if (this.#written) process.stderr.write('\r\x1b[K')
  }
}

function inWords(milliseconds: number): string {
  const seconds = Math.ceil(milliseconds / 1000)
  return seconds < 120 ? `${seconds} s` : `${Math.ceil(seconds / 60)} min`
}
