/** The logger behind `kid.log`. */

import { createRequire } from 'node:module'
import type { Logger, pino } from 'pino'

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
  }
  return log
}
