/** The limits for SCGI clients, with their defaults and validation. */

import { UsageError } from '../../../common/errors.js'
import { resolveRequestTimeouts } from '../../../kid/runtime/handler/request-time.js'
import { explicitTimeoutMs, requestLimits } from '../../../options/request-limits.js'
import type { KidSettings } from '../../../protocol/kid-settings.js'

/** Times are in milliseconds. 0 or Infinity turns a limit off; undefined means the default. */
export interface ScgiOptions {
  /** Total size of all names and values, including their NULs. Default 65,536; from 1 to 16 MiB. */
  maxHeaderBytes?: number | undefined
  /**
   * The maximum number of parameters. Default 256; at least 2, because CONTENT_LENGTH and SCGI are
   * required.
   */
  maxHeaders?: number | undefined
  /** From the start of the connection to the end of the header. Default 10,000. */
  headersTimeout?: number | undefined
  /**
   * Total time that the kid waits for the client to send the request, not counting time in which
   * the handler leaves the body unread. Default 60,000, plus one second for every 500 bytes
   * received.
   */
  requestTimeout?: number | undefined
  /** How long a client may go without reading any of its response. Default 60,000. */
  sendTimeout?: number | undefined
}

/** The validated options. A disabled limit is Infinity. */
export type ScgiLimits = { readonly [Name in keyof ScgiOptions]-?: number } & {
  /**
   * Each time this many bytes arrive, the request gets one more second. Infinity turns that off.
   */
  readonly leastRate: number
}

export const defaultScgiLimits: Omit<ScgiLimits, 'leastRate'> = {
  maxHeaderBytes: 65_536,
  maxHeaders: 256,
  headersTimeout: requestLimits.headersTimeout,
  requestTimeout: requestLimits.requestTimeout,
  sendTimeout: requestLimits.sendTimeout,
}

/** Fills in the defaults. Throws a UsageError that names any invalid option. */
export function scgiLimits(options: ScgiOptions = {}): ScgiLimits {
  for (const name of Object.keys(options)) {
    if (!(name in defaultScgiLimits)) throw new UsageError(`scgi has no option ${name}`)
  }
  return {
    maxHeaderBytes: readCount(options, 'maxHeaderBytes', 1, 16 * 1024 * 1024),
    maxHeaders: readCount(options, 'maxHeaders', 2, 1_000_000),
    ...resolveRequestTimeouts(options),
  }
}

export function scgiLimitsFromSettings(settings: KidSettings): ScgiLimits {
  return scgiLimits({
    headersTimeout: explicitTimeoutMs(settings, 'headersTimeout'),
    requestTimeout: explicitTimeoutMs(settings, 'requestTimeout'),
    sendTimeout: explicitTimeoutMs(settings, 'sendTimeout'),
  })
}

function readCount(
  options: ScgiOptions,
  name: keyof ScgiOptions,
  min: number,
  max: number,
): number {
  const value = options[name] ?? defaultScgiLimits[name]
  if (Number.isInteger(value) && value >= min && value <= max) return value
  throw new UsageError(`${name} must be a whole number from ${min} to ${max}, not ${value}`)
}
