/**
 * Formats access log lines in Apache's combined format or as JSON. Pure. Used by kids, and by the
 * parent for kids that died.
 */

import type { ObservedRequest } from '../../../kid/runtime/requests.js'
import type { KidSettings } from '../../../protocol/kid-settings.js'
import { maxAtomicWriteBytes } from '../../../system/descriptors.js'

/**
 * A completed request. Strings are exactly as the client sent them, one character per byte
 * (latin1).
 */
export interface CompletedRequest
  extends Pick<ObservedRequest, 'queuedMs' | 'method' | 'url' | 'protocol'> {
  /** The client's IP address; empty if it has none. */
  readonly address: string
  readonly referer: string | undefined
  readonly userAgent: string | undefined
  /** 499, as in nginx, if the client disconnected before the response began. */
  readonly status: number
  /** Bytes sent, including headers. */
  readonly bytesSent: number
  readonly kid: number
  /** The position of this request on its connection, starting at 1. */
  readonly requestNumber: number
}

/** The start of a request in epoch milliseconds, and its duration in milliseconds. */
export interface RequestTiming {
  readonly startedAt: number
  readonly durationMs: number
}

/**
 * Formats one line with its newline. The result is printable ASCII and fits into one atomic pipe
 * write.
 */
export function formatAccessLine(
  completedRequest: CompletedRequest,
  timing: RequestTiming,
  format: KidSettings['accessLogFormat'],
): string {
  const formatLine = format === 'json' ? formatJsonLine : formatCombinedLine
  // Nearly every line fits on the first try. Otherwise truncate the client's strings until it does.
  for (let maxFieldLength = 2_048; ; maxFieldLength /= 2) {
    const line = formatLine(completedRequest, timing, (text) =>
      text.length > maxFieldLength ? `${text.slice(0, maxFieldLength)}...` : text,
    )
    if (line.length <= maxAtomicWriteBytes) return line
  }
}

type FieldTruncator = (text: string) => string

/**
 * Apache's `combined` fields, followed by the duration in seconds, the kid and the request
 * number. Log parsers ignore extra fields.
 */
function formatCombinedLine(
  completedRequest: CompletedRequest,
  { startedAt, durationMs }: RequestTiming,
  truncate: FieldTruncator,
): string {
  const { address, method, url, protocol, status, bytesSent, kid, requestNumber } = completedRequest
  const { referer = '-', userAgent = '-' } = completedRequest
  const client = address === '' ? '-' : escapeField(truncate(address))
  const requestLine = escapeField(`${truncate(method)} ${truncate(url)} ${truncate(protocol)}`)
  const refererAndAgent = `"${escapeField(truncate(referer))}" "${escapeField(truncate(userAgent))}"`
  const seconds = (durationMs / 1_000).toFixed(3)
  return `${client} - - [${formatLogDate(startedAt)}] "${requestLine}" ${status} ${bytesSent} ${refererAndAgent} ${seconds} ${kid} ${requestNumber}\n`
}

/** Lists each field explicitly, because spreading the object would cost 4 us more. */
function formatJsonLine(
  completedRequest: CompletedRequest,
  { startedAt, durationMs }: RequestTiming,
  truncate: FieldTruncator,
): string {
  const { referer, userAgent } = completedRequest
  const text = JSON.stringify({
    time: new Date(startedAt).toISOString(),
    address: truncate(completedRequest.address),
    method: truncate(completedRequest.method),
    url: truncate(completedRequest.url),
    protocol: truncate(completedRequest.protocol),
    status: completedRequest.status,
    bytes: completedRequest.bytesSent,
    referer: referer && truncate(referer),
    userAgent: userAgent && truncate(userAgent),
    duration: Math.round(durationMs * 1_000) / 1_000,
    waited: completedRequest.queuedMs,
    kid: completedRequest.kid,
    request: completedRequest.requestNumber,
  })
  const ascii = text.replace(
    /[^ -~]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
  return `${ascii}\n`
}

/** Escapes like Apache, so that a client cannot inject a field or a line. */
function escapeField(text: string): string {
  return text.replace(/[^ !#-[\]-~]/g, (char) =>
    char === '"' || char === '\\'
      ? `\\${char}`
      : `\\x${(char.charCodeAt(0) & 0xff).toString(16).padStart(2, '0')}`,
  )
}

let cachedSecond = Number.NaN
let cachedDateText = ''

/**
 * Local time as `18/Dec/2026:04:29:41 +0100`. Cached for a second, because it costs more than the
 * rest of the line.
 */
function formatLogDate(time: number): string {
  const second = Math.floor(time / 1_000)
  if (second === cachedSecond) return cachedDateText
  // This format does not depend on the locale: `Fri Dec 18 2026 04:29:41 GMT+0100 (CET)`.
  const [, month, day, year, clock, zone = ''] = new Date(time).toString().split(' ')
  cachedSecond = second
  cachedDateText = `${day}/${month}/${year}:${clock} ${zone.slice('GMT'.length)}`
  return cachedDateText
}
