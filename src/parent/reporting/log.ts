/** The parent's log, which goes to stderr unless a feature replaces it. Writing never blocks. */

import { fstatSync } from 'node:fs'
import { type DestinationStream, type Logger, type LoggerOptions, pino } from 'pino'
import type { EventLogger } from '../../common/log-events.js'
import { acceptForeignPinoSymbols } from '../../common/pino-symbols.js'
import type { Options } from '../../options/registry.js'
import type { OutputLine } from '../kids/kid-output.js'
import type { LostLineCounter } from '../loop/features.js'
import { LineWriter } from './line-writer.js'
import { closeWriters } from './log-flush.js'

const stdoutFd = 1
const stderrFd = 2

export interface Log {
  readonly logger: Logger
  /** The log does not go to stderr, so its readers do not see the CLI's error messages. */
  readonly isSeparateFromStderr?: boolean
  /** The log goes to a terminal, so the colors in an app's lines are kept. */
  readonly hasColors?: boolean
  /** How many lines were dropped because of a slow reader, a closed stderr or a full disk. */
  droppedLines(): number
  /** Undefined for the user's own logger, and so is `writeRaw`. */
  readonly lostLines?: LostLineCounter
  /** What a stop waits for, if the reader is slow. */
  readonly writers?: readonly LineWriter[]
  /** Writes a kid's output unchanged. */
  writeRaw?(stream: OutputLine['stream'], bytes: Buffer): void
  /** Reopens the file after a log rotation, and logs the result. Does nothing without a file. */
  reopen(): void
  /**
   * Flushes the buffered lines, and drops later ones. Settles even if writing fails. Never rejects.
   */
  close(): Promise<void>
}

/** The options that configure the log. */
export type LogOptions = Pick<Options, 'logLevel'> & Partial<Options>

/**
 * Opens a server's log.
 * @throws UsageError if the log cannot be opened safely
 */
export type OpenLog = (options: LogOptions) => Log

/** How lines are formatted: pino's options, and a transform in front of the destination. */
interface LogFormat {
  readonly pinoOptions?: LoggerOptions
  readonly wrapDestination?: (to: DestinationStream) => DestinationStream
}

/**
 * Opens a JSON log on stderr. The parent's event loop never waits for it, so a slow reader or a
 * full disk costs log lines, not connections.
 */
export function openOnStderr(
  { logLevel, name }: LogOptions,
  { pinoOptions, wrapDestination }: LogFormat = {},
): Log {
  const openWriter = (fd: number) => {
    const opened = new LineWriter(fd, (lost, cause) => logDroppedLines(logger, lost, cause))
    if (openWriters.size === 0) process.on('exit', flushOpenWriters)
    openWriters.add(opened)
    return opened
  }
  const writer = openWriter(stderrFd)
  const logger: Logger = createLogger(
    wrapDestination?.(writer) ?? writer,
    { logLevel, name },
    pinoOptions,
  )
  /** For raw output. Undefined if `writer` serves that too. */
  const stdoutWriter = isStdoutSameAsStderr() ? undefined : openWriter(stdoutFd)
  // stdout comes first, because it reports its losses in the log when it is closed.
  const writers = stdoutWriter === undefined ? [writer] : [stdoutWriter, writer]
  return {
    logger,
    writers,
    droppedLines: () => writer.droppedLines + (stdoutWriter?.droppedLines ?? 0),
    lostLines: writer,
    writeRaw: (stream, bytes) => ((stream === 'stdout' && stdoutWriter) || writer).write(bytes),
    reopen: () => {},
    close: () => {
      for (const each of writers) openWriters.delete(each)
      if (openWriters.size === 0) process.off('exit', flushOpenWriters)
      return closeLog(logger, writers)
    },
  }
}

/** Two writers to one pipe or terminal could interleave their lines, and would lose their order. */
export function isStdoutSameAsStderr(): boolean {
  try {
    const [stdout, stderr] = [stdoutFd, stderrFd].map((fd) => fstatSync(fd, { bigint: true }))
    return stdout?.dev === stderr?.dev && stdout?.ino === stderr?.ino
  } catch {
    // An embedding program has closed one of them.
    return false
  }
}

/** An embedding program may exit without stopping its server. These writers are flushed then. */
const openWriters = new Set<LineWriter>()

function flushOpenWriters(): void {
  for (const writer of openWriters) writer.flushAtExit()
}

/** A loss must show even if warnings are turned off. */
function logLoss(logger: EventLogger, lost: number, message: string): void {
  const level = logger.isLevelEnabled('warn') ? 'warn' : 'error'
  logger[level]({ event: 'log.lines_dropped', lost }, message)
}

/** Logs how many lines were dropped. */
export function logDroppedLines(logger: EventLogger, lost: number, cause: string): void {
  logLoss(logger, lost, `log lines can be written again: ${lost} were lost (${cause})`)
}

/**
 * Flushes and closes the log. Anything that outlives the server, such as an upgrade, is silenced.
 * A loss is also reported through `fallbackLogger`, for a log whose reader may never see it.
 */
export async function closeLog(
  logger: Logger,
  writers: readonly LineWriter[],
  fallbackLogger?: Logger,
): Promise<void> {
  await closeWriters(writers, (lost) => {
    const message = `log lines are lost at the exit: up to ${lost} were not read in time`
    for (const each of [logger, fallbackLogger]) if (each) logLoss(each, lost, message)
  })
  logger.level = 'silent'
}

export function createLogger(
  stream: DestinationStream,
  { logLevel, name }: LogOptions,
  lines?: LoggerOptions,
): Logger {
  const logger = pino({ level: logLevel, base: { name, pid: process.pid }, ...lines }, stream)
  acceptForeignPinoSymbols(logger, pino.symbols)
  return logger
}

/**
 * Wraps a logger that the embedding program supplied. preforkd does not close or reopen it, or
 * count its dropped lines.
 */
export function wrapExternalLogger(external: Logger, name?: string): Log {
  // Add the name, because the program may use the same logger for several servers.
  const logger = name === undefined ? external : external.child({ name })
  return { logger, droppedLines: () => 0, reopen: () => {}, close: async () => {} }
}
