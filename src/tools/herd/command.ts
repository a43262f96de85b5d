/**
 * `preforkd herd`: runs the thundering herd lab and prints its tables, or JSON. With --out it also
 * writes the records and a report.
 */

import { appendFileSync, existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { exitCodes, SystemError, UsageError } from '../../common/errors.js'
import { formatDuration, pluralize } from '../../common/format.js'
import type { HerdFlags } from './flags.js'
import { checkSystemLimits, parseLabOptions } from './lab/lab-options.js'
import { type Progress, runLab } from './lab.js'
import type { ResultLine, RunLine } from './results.js'
import { buildLabResult } from './show/lab-result.js'
import { checkReportDirectory } from './show/own-files.js'
import { writeReport } from './show/write-report.js'
import { formatTables } from './text-tables.js'

/** Interval between progress lines when stderr is not a TTY. */
const progressIntervalMs = 10_000

/** Runs the lab and resolves to the exit code. Throws UsageError before it starts any process. */
export async function runHerd(flagValues: HerdFlags): Promise<number> {
  if (process.platform !== 'linux') {
    throw new UsageError(`herd measures the Linux kernel: it cannot run on ${process.platform}`)
  }
  const options = parseLabOptions(flagValues, () => Math.floor(Math.random() * 1_000_000))
  checkSystemLimits(options)
  const records = flagValues.out === undefined ? undefined : createResultsFile(flagValues.out)
  const lines: ResultLine[] = []
  const interruptController = new AbortController()
  const onInterrupt = () => {
    // A second signal exits immediately. The lab's child processes exit with this one.
    if (interruptController.signal.aborted) process.exit(exitCodes.failed)
    interruptController.abort()
  }
  process.on('SIGINT', onInterrupt).on('SIGTERM', onInterrupt)
  const progress = new ProgressLine()
  try {
    await runLab(
      options,
      {
        onResultLine: (line) => {
          lines.push(line)
          if (records !== undefined) appendLine(records, line)
        },
        onProgress: (now) => progress.show(now),
      },
      interruptController.signal,
    )
  } finally {
    progress.end()
    process.off('SIGINT', onInterrupt).off('SIGTERM', onInterrupt)
    outputResults(lines, flagValues, interruptController.signal.aborted)
  }
  return exitCodes.stopped
}

/** Prints and writes the results so far, even after an interruption or a failure. */
function outputResults(
  lines: readonly ResultLine[],
  { out, json }: HerdFlags,
  isInterrupted: boolean,
): void {
  const [run, ...others] = lines
  if (run?.type !== 'run') return
  const allLines: [RunLine, ...ResultLine[]] = [run, ...others]
  process.stdout.write(`${json ? JSON.stringify(buildLabResult(allLines)) : formatTables(lines)}\n`)
  if (isInterrupted) process.stderr.write('preforkd herd: interrupted; the results are partial\n')
  if (out === undefined) return
  process.stderr.write(`preforkd herd: report written to ${writeReport(out, allLines)}\n`)
}

/** Creates an empty results.jsonl and returns its path. Refuses a directory before the long run. */
function createResultsFile(directory: string): string {
  const file = join(directory, 'results.jsonl')
  if (existsSync(file)) {
    throw new UsageError(
      `--out ${directory} already contains a results.jsonl: choose another directory`,
    )
  }
  checkReportDirectory(directory)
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
  #lastShownAt = Number.NEGATIVE_INFINITY
  #hasWrittenProgress = false

  show({ unit, doneCount, totalCount, remainingMs }: Progress): void {
    const { strategy, kids, rounds } = unit
    const text = `${doneCount} of ${totalCount} done, ${formatDuration(remainingMs, 'short')} left: ${strategy}, ${pluralize(kids, 'kid')}, round ${rounds.join(', ')}`
    if (process.stderr.isTTY) {
      process.stderr.write(`\r\x1b[K${text}`)
      this.#hasWrittenProgress = true
    } else if (performance.now() - this.#lastShownAt > progressIntervalMs) {
      this.#lastShownAt = performance.now()
      process.stderr.write(`${text}\n`)
    }
  }

  end(): void {
    if (this.#hasWrittenProgress) process.stderr.write('\r\x1b[K')
  }
}
