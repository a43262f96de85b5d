/** A kid's log: the logger behind `kid.log`, and a lighter way to write one line. */

import { createRequire } from 'node:module'
import type { Logger, pino } from 'pino'
import type { LogEvent } from '../../../common/log-events.js'
import { acceptForeignPinoSymbols } from '../../../common/pino-symbols.js'

let log: Logger | undefined

/**
 * Created on first use, because pino takes 20 ms to load. It writes synchronously to stderr, from
 * which the parent copies the lines to its own log and adds the kid's number.
 */
export function openLog(level: string): Logger {
  if (log === undefined) {
    const createPino = createRequire(import.meta.url)('pino') as typeof pino
    log = createPino(
      { level, base: null, timestamp: false },
      createPino.destination({ dest: 2, sync: true }),
    )
    acceptForeignPinoSymbols(log, createPino.symbols)
  }
  return log
}

const levelNumbers = { info: 30, warn: 40 } as const

/** Writes a line of preforkd's own in pino's format, without a kid and without loading pino. */
export function writeLogLine(level: keyof typeof levelNumbers, event: LogEvent, msg: string): void {
  process.stderr.write(`${JSON.stringify({ level: levelNumbers[level], event, msg })}\n`)
}
