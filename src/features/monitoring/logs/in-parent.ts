/**
 * Writes the log to a file, or pretty-prints it on a terminal. Can add named severities for log
 * collectors.
 */

import { isatty } from 'node:tty'
import type { DestinationStream, LoggerOptions } from 'pino'
import { firstLineOfError } from '../../../common/errors.js'
import type { EventLogger } from '../../../common/log-events.js'
import { parseJsonObject } from '../../../parent/reporting/json-object.js'
import { LineWriter } from '../../../parent/reporting/line-writer.js'
import {
  closeLog,
  createLogger,
  isStdoutSameAsStderr,
  type Log,
  type LogOptions,
  logDroppedLines,
  openOnStderr,
} from '../../../parent/reporting/log.js'
import { addJournalPriorities } from './journal-priorities.js'
import { type LogFile, openLogFile } from './log-file.js'
import { prettyPrint } from './pretty-print.js'
import { createRotation } from './rotation.js'

/** The log goes to stderr unless `logFile` is set. */
const stderrFd = 2
const stdoutFd = 1

/** @throws UsageError if the file cannot be opened safely */
export function openLog(options: LogOptions): Log {
  const pinoOptions = options.logSeverity === 'on' ? severityPinoOptions : {}
  if (options.logFile !== undefined) return openFileLog(options.logFile, options, pinoOptions)
  if (!isatty(stderrFd)) {
    return openOnStderr(options, {
      pinoOptions,
      wrapDestination: (destination) => addJournalPriorities(destination, stderrFd),
    })
  }
  const hasColors = !process.env.NO_COLOR
  return {
    ...openOnStderr(options, {
      wrapDestination: (destination) => prettyDestination(destination, hasColors, options),
    }),
    hasColors,
  }
}

/** Google Cloud's severity names, which other collectors understand too. */
const severityNames: Readonly<Record<number, string>> = {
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
const severityPinoOptions: LoggerOptions = {
  formatters: { level: (label) => ({ level: label }) },
  mixin: (_, level) => ({ severity: severityNames[level] }),
}

function openFileLog(path: string, options: LogOptions, lines: LoggerOptions): Log {
  const { logMaxSize, logMaxFiles } = options
  const rotation = createRotation(logMaxSize, logMaxFiles, (text) =>
    logger.error({ event: 'log.rotation_failed' }, text),
  )
  const onLinesLost = (lost: number, cause: string) => logDroppedLines(logger, lost, cause)
  const file = openLogFile(path, onLinesLost, 'logFile', rotation)
  const destination = path === '-' ? addJournalPriorities(file, stdoutFd) : file
  const logger = createLogger(destination, options, lines)
  return {
    logger,
    isSeparateFromStderr: true,
    droppedLines: () => file.droppedLines,
    lostLines: file,
    writers: [file],
    writeRaw: (_, bytes) => file.write(bytes),
    reopen: () => reopenLogFile(file, 'log file', logger),
    close() {
      if (path !== '-' || isStdoutSameAsStderr()) return closeLog(logger, [file])
      const stderr = new LineWriter(stderrFd)
      return closeLog(logger, [file, stderr], createLogger(stderr, options, lines))
    },
  }
}

/** Reopens a file after log rotation, and logs the result. */
export function reopenLogFile(
  file: LogFile,
  description: 'log file' | 'access log',
  logger: EventLogger,
): void {
  if (file.path === '-') return
  try {
    file.reopen()
    const event = description === 'log file' ? 'log.reopened' : 'access_log.reopened'
    logger.info({ event }, `reopened ${description} ${file.path}`)
  } catch (error) {
    const event = description === 'log file' ? 'log.reopen_failed' : 'access_log.reopen_failed'
    logger.error({ event }, `still writing to the old ${description}: ${firstLineOfError(error)}`)
  }
}

/** Wraps a destination so that it gets pretty-printed lines. */
function prettyDestination(
  destination: DestinationStream,
  hasColors: boolean,
  options: LogOptions,
): DestinationStream {
  return {
    write(line) {
      const record = parseJsonObject(line) ?? { time: Date.now(), msg: line.trimEnd() }
      destination.write(prettyPrint(record, hasColors, options))
    },
  }
}
