/** The timeouts for HTTP clients, with their defaults and validation. */

import { UsageError } from '../../../../common/errors.js'
import {
  readTimeout,
  resolveRequestTimeouts,
} from '../../../../kid/runtime/handler/request-time.js'
import { requestLimits } from '../../../../options/request-limits.js'

/** Times are in milliseconds. 0 or Infinity turns a limit off; undefined means the default. */
export interface HttpOptions {
  /** From the first byte of a request to the end of its headers. Default 10,000. */
  headersTimeout?: number | undefined
  /**
   * From the first byte of a request to the end of its body, not counting time in which the app
   * leaves data unread. Default 60,000, plus one second for every 500 bytes received.
   */
  requestTimeout?: number | undefined
  /**
   * How long a client may go without reading any of its response. It can take up to twice as long
   * to fire. Default 60,000.
   */
  sendTimeout?: number | undefined
  /**
   * How long an idle connection stays open for the next request; off closes it at once. Default:
   * the setting of the app's own server, otherwise 5,000, or 950,000 for a client on the local
   * network or with a PROXY header.
   */
  keepAliveTimeout?: number | undefined
  /**
   * How long idle connections stay open while their kid drains; off closes them at once. Default:
   * keepAliveTimeout, or 1 s when the server stops.
   */
  drainGrace?: number | undefined
}

/** The validated limits. A disabled limit is Infinity, or 0 for those on idle connections. */
export type HttpLimits = { readonly [Name in keyof HttpOptions]-?: number } & {
  /**
   * Names of the limits that were set explicitly. They override the app's own server. The parent
   * cannot cut short an explicit drainGrace, because it does not know the value.
   */
  readonly overrides: readonly string[]
  /**
   * Each time this many bytes arrive, the request gets one more second. Infinity turns that off.
   */
  readonly leastRate: number
  /**
   * Whether keepAliveTimeout is the default. If so, proxies get `proxyKeepAliveMs` instead.
   */
  readonly isDefaultKeepAlive: boolean
  /**
   * Extra time after keepAliveTimeout before the connection is closed; undefined means one tick.
   */
  readonly keepAliveBufferMs: number | undefined
}

const optionNames = [...Object.keys(requestLimits), 'drainGrace']

/** Bounds of the interval at which timeouts are checked. Short timeouts are checked more often. */
const maxTickMs = 1_000
const minTickMs = 10

/** Fills in the defaults. Throws a UsageError that names any invalid option. */
export function resolveHttpLimits(options: HttpOptions = {}): HttpLimits {
  for (const name of Object.keys(options)) {
    if (!optionNames.includes(name)) throw new UsageError(`http has no option ${name}`)
  }
  const keepAliveMs = options.keepAliveTimeout ?? requestLimits.keepAliveTimeout
  const keepAliveTimeout = readTimeout('keepAliveTimeout', keepAliveMs, 0)
  return {
    ...resolveRequestTimeouts(options),
    keepAliveTimeout,
    isDefaultKeepAlive: options.keepAliveTimeout === undefined,
    keepAliveBufferMs: undefined,
    overrides: optionNames.filter((name) => options[name as keyof HttpOptions] !== undefined),
    drainGrace: readTimeout('drainGrace', options.drainGrace ?? keepAliveTimeout, 0),
  }
}

/** How often to check the timeouts, and so how late one can fire. */
export function tickIntervalMs(limits: HttpLimits): number {
  const { headersTimeout, requestTimeout, sendTimeout, keepAliveTimeout } = limits
  const idleTimeoutMs = keepAliveTimeout || Number.POSITIVE_INFINITY
  const shortestTimeoutMs = Math.min(headersTimeout, requestTimeout, sendTimeout, idleTimeoutMs)
  return Math.max(minTickMs, Math.min(maxTickMs, shortestTimeoutMs / 4))
}
