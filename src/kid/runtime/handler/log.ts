/** A kid's log: the logger behind `kid.log`, and a lighter way to write one line. */

import { createRequire } from 'node:module'
import { inspect } from 'node:util'
import type { DestinationStream, LogFn, Logger, pino } from 'pino'
import type { LogEvent } from '../../../common/log-events.js'
import { acceptForeignPinoSymbols } from '../../../common/pino-symbols.js'

let log: Logger | undefined
let destination: DestinationStream | undefined

/** For a stderr that may have no reader, where pino would retry a write forever. */
export function logWithoutBlocking(): void {
  // A Console ignores EPIPE. The app may have patched the global one.
  const { Console } = console
  destination = { write: (line) => new Console(process.stderr).log(line.trimEnd()) }
}

/**
 * Created on first use, because pino takes 20 ms to load. It writes synchronously to stderr, from
 * which the parent copies the lines to its own log and adds the kid's number.
 */
export function openLog(level: string): Logger {
  if (log === undefined) {
    const createPino = createRequire(import.meta.url)('pino') as typeof pino
    log = createPino(
      { level, base: null, timestamp: false, hooks: { logMethod: logWithoutThrowing } },
      destination ?? createPino.destination({ dest: 2, sync: true }),
    )
    acceptForeignPinoSymbols(log, createPino.symbols)
  }
  return log
}

/**
 * pino throws for a frozen error, for a getter that throws, and if the write fails. The second try
 * has only the event, and the error as text.
 */
function logWithoutThrowing(this: Logger, args: Parameters<LogFn>, method: LogFn): void {
  try {
    method.apply(this, args)
  } catch {
    try {
      const [first, ...rest]: unknown[] = args
      const { event, err = first } = Object(first)
      const stack = typeof err?.stack === 'string' ? err.stack : inspect(err)
      Reflect.apply(method, this, [{ event, err: { stack } }, ...rest])
    } catch {
      // Losing the line is better than losing the kid.
    }
  }
}

const levelNumbers = { info: 30, warn: 40 } as const

/** Writes a line of preforkd's own in pino's format, without a kid and without loading pino. */
export function writeLogLine(level: keyof typeof levelNumbers, event: LogEvent, msg: string): void {
  process.stderr.write(`${JSON.stringify({ level: levelNumbers[level], event, msg })}\n`)
}
