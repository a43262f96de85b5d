/** The log in a file, or for people on a terminal. Its levels may be words, for those who collect it. */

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

/** Standard error. The log goes there if it has no file. */
const stderr = 2

/** @throws UsageError if the file cannot be opened safely */
export function openLog(options: LogWishes): Log {
  const lines = options.logSeverity === 'on' ? inWords : {}
  if (options.logFile !== undefined) return openInFile(options.logFile, options, lines)
  if (!isatty(stderr)) return openOnStderr(options, { lines })
  const hasColors = !process.env.NO_COLOR
  return { ...openOnStderr(options, { through: (to) => onTerminal(to, hasColors) }), hasColors }
}

/** The names of Google Cloud, which others know as well. */
const severities: Readonly<Record<number, string>> = {
  10: 'DEBUG',
  20: 'DEBUG',
  30: 'INFO',
  40: 'WARNING',
  50: 'ERROR',
  60: 'CRITICAL',
}

/**
 * Google Cloud reads only `severity`. Loki takes `severity` or `level`, whichever it comes upon, so the number must go. A
 * `severity` that an app has logged itself stays.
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

/** Opens a file again after a rotation. Logs that, or why it failed. */
export function reopen(file: LogFile, what: 'log file' | 'access log', logger: Logger): void {
  if (file.path === '-') return
  try {
    file.reopen()
    logger.info(`reopened ${what} ${file.path}`)
  } catch (error) {
    logger.error(`goes on with the old ${what}: ${reasonOf(error)}`)
  }
}

/** Makes the lines for people. */
function onTerminal(to: DestinationStream, hasColors: boolean): DestinationStream {
  return { write: (line) => to.write(forPeople(JSON.parse(line), hasColors)) }
}

logs.open = openLog
