/** The limits for HTTP clients: names, defaults and checks. Read when the handler is made. */

import { UsageError } from '../../../errors.js'
import { MAX_DURATION } from '../../../options/durations.js'
import { leastRate, requestLimits } from '../../../options/request-limits.js'

/** Times are in milliseconds. 0 or Infinity turns a limit off; undefined means the default. */
export interface HttpOptions {
  /** From the first byte of a request to the end of its head. Default 10,000. */
  headersTimeout?: number | undefined
  /**
   * From the first byte of a request to the end of its body. While the app does not read what has come, the time does not
   * count. Default 60,000, and a second more for every 500 bytes that come.
   */
  requestTimeout?: number | undefined
  /** How long a client may take nothing of its response; sometimes twice as long. Default 60,000. */
  sendTimeout?: number | undefined
  /**
   * How long an idle connection is kept for the next request; off closes it at once. Default: that of the app's own server,
   * otherwise 5,000, and 650,000 for a client near by.
   */
  keepAliveTimeout?: number | undefined
  /**
   * How long idle connections live on when their kid leaves; off closes them at once. Default: keepAliveTimeout, and 1 s when
   * the server stops.
   */
  drainGrace?: number | undefined
}

/** The same limits, checked. One that is off is Infinity, or 0 for idle connections. */
export type HttpLimits = { readonly [Name in keyof HttpOptions]-?: number } & {
  /**
   * The limits that were given here. They replace those of the app's own server. If drainGrace is one of them, the parent,
   * which does not know it, cannot end it.
   */
  readonly given: readonly string[]
  /** How many bytes give a client another second for its request; Infinity if nothing does. */
  readonly leastRate: number
  /** Whether nobody has chosen keepAliveTimeout. Then proxies near by are kept for longer: see `keptFor`. */
  readonly isUsual: boolean
  /** How much longer than keepAliveTimeout an idle connection lives; undefined for until the next look. */
  readonly keepAliveBuffer: number | undefined
}

const names = [...Object.keys(requestLimits), 'drainGrace']

/** How often the limits are checked, in milliseconds. A very short limit is checked more often. */
const slowestBeat = 1_000
const fastestBeat = 10

/** Fills in the defaults. Throws UsageError if an option is wrong: one sentence that names it. */
export function httpLimits(options: HttpOptions = {}): HttpLimits {
  for (const name of Object.keys(options)) {
    if (!names.includes(name)) throw new UsageError(`http has no option ${name}`)
  }
  const keepAliveTimeout = time(options, 'keepAliveTimeout', requestLimits.keepAliveTimeout, 0)
  return {
    headersTimeout: time(options, 'headersTimeout', requestLimits.headersTimeout),
    requestTimeout: time(options, 'requestTimeout', requestLimits.requestTimeout),
    sendTimeout: time(options, 'sendTimeout', requestLimits.sendTimeout),
    keepAliveTimeout,
    isUsual: options.keepAliveTimeout === undefined,
    keepAliveBuffer: undefined,
    leastRate: options.requestTimeout === undefined ? leastRate : Number.POSITIVE_INFINITY,
    given: names.filter((name) => options[name as keyof HttpOptions] !== undefined),
    drainGrace: time(options, 'drainGrace', keepAliveTimeout, 0),
  }
}

function time(
  options: HttpOptions,
  name: keyof HttpOptions,
  standard: number,
  off = Number.POSITIVE_INFINITY,
): number {
  const value = options[name] ?? standard
  if (value === 0 || value === Number.POSITIVE_INFINITY) return off
  if (typeof value === 'number' && value >= 1 && value <= MAX_DURATION) return value
  throw new UsageError(
    `${name} must be a number of milliseconds from 1 to ${MAX_DURATION}, or 0 for off, not ${value}`,
  )
}

/**
 * How long, in milliseconds, an idle connection is kept whose client is near by, if nobody has chosen a time. A proxy must close it
 * first, or a POST that it sends just then is lost. nginx does so after 60 s, Caddy after 120 s, and Google's balancer after 600 s.
 */
export const keptForProxies = 650_000

/** How often to check the limits, in milliseconds. A limit acts late by that much at most. */
export function beatOf(limits: HttpLimits): number {
  const { headersTimeout, requestTimeout, sendTimeout, keepAliveTimeout } = limits
  const idle = keepAliveTimeout || Number.POSITIVE_INFINITY
  const shortest = Math.min(headersTimeout, requestTimeout, sendTimeout, idle)
  return Math.max(fastestBeat, Math.min(slowestBeat, shortest / 4))
}
