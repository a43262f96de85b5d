/** The limits for SCGI clients: names, defaults and checks of the options. Read when the handler is made. */

import { UsageError } from '../../errors.js'
import { MAX_DURATION } from '../../options/durations.js'
import { givenLimit, leastRate, requestLimits } from '../../options/request-limits.js'
import type { KidSettings } from '../../protocol/kid-settings.js'

/** Times are in milliseconds. 0 or Infinity turns a limit off; undefined means the default. */
export interface ScgiOptions {
  /** Bytes of all names and values together, with their NULs. Default 65,536, at least 1, at most 16 MiB. */
  maxHeaderBytes?: number | undefined
  /** The largest number of names. Default 256, at least 2: CONTENT_LENGTH and SCGI are always there. */
  maxHeaders?: number | undefined
  /** From the start of the connection until the whole header is there. Default 10,000. */
  headersTimeout?: number | undefined
  /**
   * How long the kid may wait for the client, in all, until the whole request is there. While the handler does not read the
   * body, the time does not count. Default 60,000, and a second more for every 500 bytes that come.
   */
  requestTimeout?: number | undefined
  /** How long a client may take nothing of its response. Default 60,000. */
  sendTimeout?: number | undefined
}

/** The same options, complete and checked. A limit that is off is Infinity. */
export type ScgiLimits = { readonly [Name in keyof ScgiOptions]-?: number } & {
  /** How many bytes give a client another second for its request; Infinity if nothing does. */
  readonly leastRate: number
}

export const defaultScgiLimits: Omit<ScgiLimits, 'leastRate'> = {
  maxHeaderBytes: 65_536,
  maxHeaders: 256,
  headersTimeout: requestLimits.headersTimeout,
  requestTimeout: requestLimits.requestTimeout,
  sendTimeout: requestLimits.sendTimeout,
}

/** Fills in the defaults. Throws UsageError if an option is wrong: one sentence that names it. */
export function scgiLimits(options: ScgiOptions = {}): ScgiLimits {
  for (const name of Object.keys(options)) {
    if (!(name in defaultScgiLimits)) throw new UsageError(`scgi has no option ${name}`)
  }
  return {
    maxHeaderBytes: count(options, 'maxHeaderBytes', 1, 16 * 1024 * 1024),
    maxHeaders: count(options, 'maxHeaders', 2, 1_000_000),
    headersTimeout: time(options, 'headersTimeout'),
    requestTimeout: time(options, 'requestTimeout'),
    sendTimeout: time(options, 'sendTimeout'),
    leastRate: options.requestTimeout === undefined ? leastRate : Number.POSITIVE_INFINITY,
  }
}

/** The limits of a kid. */
export function limitsOf(settings: KidSettings): ScgiLimits {
  return scgiLimits({
    headersTimeout: givenLimit(settings, 'headersTimeout'),
    requestTimeout: givenLimit(settings, 'requestTimeout'),
    sendTimeout: givenLimit(settings, 'sendTimeout'),
  })
}

function count(options: ScgiOptions, name: keyof ScgiOptions, least: number, most: number): number {
  const value = options[name] ?? defaultScgiLimits[name]
  if (Number.isInteger(value) && value >= least && value <= most) return value
  throw new UsageError(`${name} must be a whole number from ${least} to ${most}, not ${value}`)
}

function time(options: ScgiOptions, name: keyof ScgiOptions): number {
  const value = options[name] ?? defaultScgiLimits[name]
  if (value === 0 || value === Number.POSITIVE_INFINITY) return Number.POSITIVE_INFINITY
  if (typeof value === 'number' && value >= 1 && value <= MAX_DURATION) return value
  throw new UsageError(
    `${name} must be a number of milliseconds from 1 to ${MAX_DURATION}, or 0 for off, not ${value}`,
  )
}
