/** Cron expressions, read by the croner package. */

import { createRequire } from 'node:module'
import type * as Croner from 'croner'

/** Returns the first scheduled time after a time, or undefined. Both are epoch milliseconds. */
export type NextRunTimeFinder = (after: number) => number | undefined

/** Loaded on first use, so that a server without `schedule` does not pay for it. */
let cronerModule: typeof Croner | undefined

/** Without `timeZone`, the times are local. Throws the package's error for a bad expression. */
export function parseCron(expression: string, timeZone?: string): NextRunTimeFinder {
  cronerModule ??= createRequire(import.meta.url)('croner') as typeof Croner
  // Without a callback, it starts no timer.
  const cron = new cronerModule.Cron(expression, {
    ...(timeZone !== undefined && { timezone: timeZone }),
    // pm2 accepts `5/15` for `5-59/15`.
    sloppyRanges: true,
    // As in cron(8), `0 2,14 * * *` runs once at each time when daylight saving changes.
    fixedTimeRule: 'no-wildcard',
  })
  return (after) => cron.nextRun(new Date(after))?.getTime()
}
