/**
 * `preforkd herd report` renders a report from saved results, and `preforkd herd watch` monitors a
 * running server.
 */

import { dirname } from 'node:path'
import { exitCodes, UsageError } from '../../errors.js'
import { readResults } from './show/read-results.js'
import { writeReport } from './show/write-report.js'
import type { Showing } from './showing-flags.js'
import { watch } from './watch/watch.js'

/** Runs the subcommand and resolves to the exit code. Throws UsageError or SystemError. */
export async function runShowing(showing: Showing): Promise<number> {
  if (showing.show === 'report') {
    const { file, out = dirname(file) } = showing
    process.stdout.write(`${writeReport(out, readResults(file))}\n`)
    return exitCodes.stopped
  }
  await watchServer(pidOf(showing.pid), secondsOf(showing.seconds))
  return exitCodes.stopped
}

async function watchServer(pid: number, seconds: number): Promise<void> {
  if (process.platform !== 'linux') {
    throw new UsageError(
      `herd watch requires the /proc of Linux, which ${process.platform} does not have`,
    )
  }
  const ended = new AbortController()
  const end = () => ended.abort()
  process.on('SIGINT', end).on('SIGTERM', end)
  const { stdout } = process
  // EPIPE: the reader has closed the pipe, as `head` does.
  stdout.on('error', end)
  try {
    await watch(pid, {
      seconds,
      write: (text) => void stdout.write(text),
      signal: ended.signal,
      rows: stdout.isTTY ? stdout.rows : undefined,
    })
  } finally {
    process.off('SIGINT', end).off('SIGTERM', end)
  }
}

/** PID_MAX_LIMIT on Linux. */
const mostPid = 4_194_304

function pidOf(text: string): number {
  const pid = /^\d{1,7}$/.test(text) ? Number(text) : 0
  if (pid < 1 || pid > mostPid) {
    throw new UsageError(`PID must be a process ID, not ${JSON.stringify(text)}`)
  }
  return pid
}

const mostSeconds = 86_400

function secondsOf(text: string | undefined): number {
  if (text === undefined) return Number.POSITIVE_INFINITY
  const seconds = /^\d{1,5}$/.test(text) ? Number(text) : 0
  if (seconds < 1 || seconds > mostSeconds) {
    throw new UsageError(
      `--seconds must be a whole number from 1 to ${mostSeconds}, not ${JSON.stringify(text)}`,
    )
  }
  return seconds
}
