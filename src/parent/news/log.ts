/** Where the parent writes its lines: to standard error, unless a feature offers more. Writing never blocks. */

import pTimeout from 'p-timeout'
import { type DestinationStream, type Logger, type LoggerOptions, pino } from 'pino'
import type { Options } from '../../options/registry.js'
import { exitAtOnce } from '../../system/processes/process.js'
import { LineWriter } from './line-writer.js'

const stderr = 2
/** How long, in milliseconds, writing the last lines may take when the log is closed. */
const closeTimeout = 1_000

export interface Log {
  readonly logger: Logger
  /** Whoever reads it does not see what the command writes to standard error. */
  readonly isElsewhere?: boolean
  /** It goes to a terminal, where the colors in an app's lines are kept. */
  readonly hasColors?: boolean
  /** How many lines were dropped: the reader is too slow, standard error is closed, or the disk is full. */
  dropped(): number
  /** Opens the file again after a rotation. Logs that, or why it failed. Does nothing without a file. */
  reopen(): void
  /** Writes what waits, and nothing that comes later. Also settles if writing is impossible. Never rejects. */
  close(): Promise<void>
}

/** The options that say how a log looks. */
export type LogWishes = Pick<Options, 'logLevel'> & Partial<Options>

/** Opens the log of a server. A feature that offers more puts its own here. @throws UsageError if it cannot be opened safely */
export const logs: { open(options: LogWishes): Log } = { open: openOnStderr }

/** What each line looks like, and what becomes of it on its way. */
interface Look {
  readonly lines?: LoggerOptions
  readonly through?: (to: DestinationStream) => DestinationStream
}

/**
 * Each line is a JSON object. The parent's event loop never waits for the log. So a slow reader or a full disk costs log lines, but
 * no connections.
 */
export function openOnStderr({ logLevel, name }: LogWishes, { lines, through }: Look = {}): Log {
  const writer = new LineWriter(stderr, (lost, cause) => logLoss(logger, lost, cause))
  const logger = loggerOn(through?.(writer) ?? writer, { logLevel, name }, lines)
  if (openWriters.size === 0) process.on('exit', flushOpenWriters)
  openWriters.add(writer)
  return {
    logger,
    dropped: () => writer.dropped,
    reopen: () => {},
    close: () => {
      openWriters.delete(writer)
      if (openWriters.size === 0) process.off('exit', flushOpenWriters)
      return closeLog(logger, writer)
    },
  }
}

/** A program that embeds a server may exit without stopping it. Its last lines still count. */
const openWriters = new Set<LineWriter>()

function flushOpenWriters(): void {
  for (const writer of openWriters) writer.flushAtExit()
}

/** Logs that the log has a gap. */
export function logLoss(logger: Logger, lost: number, cause: string): void {
  const level = logger.isLevelEnabled('warn') ? 'warn' : 'error'
  logger[level]({ lost }, `log lines can be written again: ${lost} were lost (${cause})`)
}

/** Writes the last lines. What ends after the server, as an upgrade may, logs nothing more. */
export function closeLog(logger: Logger, writer: LineWriter): Promise<void> {
  const closed = writer.close()
  logger.level = 'silent'
  return within(closed)
}

export function loggerOn(
  stream: DestinationStream,
  { logLevel, name }: LogWishes,
  lines?: LoggerOptions,
): Logger {
  return pino({ level: logLevel, base: { name, pid: process.pid }, ...lines }, stream)
}

/** Waits for the last lines, but not for ever. A write may hang, and the exit must not wait for it. */
export async function within(closed: Promise<void>): Promise<void> {
  // A normal exit would wait for the thread that is stuck in write(2).
  const exitWithoutWaiting = () => void process.prependOnceListener('exit', exitAtOnce)
  await pTimeout(closed, { milliseconds: closeTimeout, fallback: exitWithoutWaiting })
}

/**
 * Uses a logger that the embedding program brought. preforkd does not close or reopen it, and does not count its losses.
 */
export function borrowLog(brought: Logger, name?: string): Log {
  // The program may log lines of several servers there, or of this one without a name.
  const logger = name === undefined ? brought : brought.child({ name })
  return { logger, dropped: () => 0, reopen: () => {}, close: async () => {} }
}
