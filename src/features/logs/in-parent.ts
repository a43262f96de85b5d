/**
 * Writes the log to a file, or pretty-prints it on a terminal. Can add named severities for log
 * collectors.
 */

import { isatty } from 'node:tty'
import type { DestinationStream, Logger, LoggerOptions } from 'pino'
import { reasonOf } from '../../errors.js'
import {
  closeLog,
  type Log,
  type LogWishes,
  loggerOn,
  logLoss,
  logs,
  openOnStderr,
} from '../../parent/news/log.js'
import { forPeople } from './for-people.js'
import { type LogFile, openLogFile } from './log-file.js'

/** The log goes to stderr unless `logFile` is set. */
const stderr = 2

/** @throws UsageError if the file cannot be opened safely */
export function openLog(options: LogWishes): Log {
  const lines = options.logSeverity === 'on' ? inWords : {}
  if (options.logFile !== undefined) return openInFile(options.logFile, options, lines)
  if (!isatty(stderr)) return openOnStderr(options, { lines })
  const hasColors = !process.env.NO_COLOR
  return { ...openOnStderr(options, { through: (to) => onTerminal(to, hasColors) }), hasColors }
}

/** Google Cloud's severity names, which other collectors understand too. */
const severities: Readonly<Record<number, string>> = {
  10: 'DEBUG',
  20: 'DEBUG',
  30: 'INFO',
  40: 'WARNING',
  50: 'ERROR',
  60: 'CRITICAL',
}

/**
 * Google Cloud reads only `severity`. Loki uses `severity` or `level`, whichever it finds first, so
 * `level` must not stay a number. A `severity` that the app has logged itself is kept.
 */
const inWords: LoggerOptions = {
  formatters: { level: (label) => ({ level: label }) },
  mixin: (_, level) => ({ severity: severities[level] }),
}

function openInFile(path: string, options: LogWishes, lines: LoggerOptions): Log {
  const file = openLogFile(path, (lost, cause) => logLoss(logger, lost, cause))
  const logger = loggerOn(file, options, lines)
  return {
    logger,
    isElsewhere: true,
    dropped: () => file.dropped,
    reopen: () => reopen(file, 'log file', logger),
    close: () => closeLog(logger, file),
  }
}

/** Reopens a file after log rotation, and logs the result. */
export function reopen(file: LogFile, what: 'log file' | 'access log', logger: Logger): void {
  if (file.path === '-') return
  try {
    file.reopen()
    logger.info(`reopened ${what} ${file.path}`)
  } catch (error) {
    logger.error(`goes on with the old ${what}: ${reasonOf(error)}`)
  }
}

/** Wraps a destination so that it gets pretty-printed lines. */
function onTerminal(to: DestinationStream, hasColors: boolean): DestinationStream {
  return { write: (line) => to.write(forPeople(JSON.parse(line), hasColors)) }
}

logs.open = openLog
