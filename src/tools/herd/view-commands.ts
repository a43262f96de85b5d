/**
 * `preforkd herd report` renders a report from saved results, and `preforkd herd watch` monitors a
 * running server.
 */

import { dirname } from 'node:path'
import { exitCodes, UsageError } from '../../common/errors.js'
import { readResults } from './show/read-results.js'
import { writeReport } from './show/write-report.js'
import type { ViewRequest } from './view-flags.js'
import { watchProcess } from './watch/watch.js'

/** Runs the subcommand and resolves to the exit code. Throws UsageError or SystemError. */
export async function runViewCommand(request: ViewRequest): Promise<number> {
  if (request.subcommand === 'report') {
    const { file, out = dirname(file) } = request
    process.stdout.write(`${writeReport(out, readResults(file))}\n`)
    return exitCodes.stopped
  }
  await watchServer(parsePid(request.pid), parseSeconds(request.seconds))
  return exitCodes.stopped
}

async function watchServer(pid: number, seconds: number): Promise<void> {
  if (process.platform !== 'linux') {
    throw new UsageError(
      `herd watch requires the /proc of Linux, which ${process.platform} does not have`,
    )
  }
  const endController = new AbortController()
  const end = () => endController.abort()
  process.on('SIGINT', end).on('SIGTERM', end)
  const { stdout } = process
  // EPIPE: the reader has closed the pipe, as `head` does.
  stdout.on('error', end)
  try {
    await watchProcess(pid, {
      seconds,
      write: (text) => void stdout.write(text),
      signal: endController.signal,
      rows: stdout.isTTY ? stdout.rows : undefined,
    })
  } finally {
    process.off('SIGINT', end).off('SIGTERM', end)
  }
}

/** PID_MAX_LIMIT on Linux. */
const maxPid = 4_194_304

function parsePid(text: string): number {
  const pid = /^\d{1,7}$/.test(text) ? Number(text) : 0
  if (pid < 1 || pid > maxPid) {
    throw new UsageError(`PID must be a process ID, not ${JSON.stringify(text)}`)
  }
  return pid
}

const maxSeconds = 86_400

function parseSeconds(text: string | undefined): number {
  if (text === undefined) return Number.POSITIVE_INFINITY
  const seconds = /^\d{1,5}$/.test(text) ? Number(text) : 0
  if (seconds < 1 || seconds > maxSeconds) {
    throw new UsageError(
      `--seconds must be a whole number from 1 to ${maxSeconds}, not ${JSON.stringify(text)}`,
    )
  }
  return seconds
}
