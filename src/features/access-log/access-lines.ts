/**
 * Formats access log lines in Apache's combined format or as JSON. Pure. Used by kids, and by the
 * parent for kids that died.
 */

import type { NotedRequest } from '../../kid/kernel/requests.js'
import type { KidSettings } from '../../protocol/kid-settings.js'
import { wholeWrite } from '../../system/descriptors.js'

/**
 * A completed request. Strings are exactly as the client sent them, one character per byte
 * (latin1).
 */
export interface Exchange extends Omit<NotedRequest, 'kid' | 'id'> {
  /** 499, as in nginx, if the client disconnected before the response began. */
  readonly status: number
  /** Bytes sent, including headers. */
  readonly bytes: number
  readonly kid: number
  /** The position of this request on its connection, starting at 1. */
  readonly request: number
}

/** The start of a request in epoch milliseconds, and its duration in milliseconds. */
export interface Times {
  readonly at: number
  readonly duration: number
}

/**
 * Formats one line with its newline. The result is printable ASCII and fits into one atomic pipe
 * write.
 */
export function accessLine(
  exchange: Exchange,
  times: Times,
  format: KidSettings['accessLogFormat'],
): string {
  const write = format === 'json' ? json : combined
  // Nearly every line fits on the first try. Otherwise truncate the client's strings until it does.
  for (let most = 2_048; ; most /= 2) {
    const line = write(exchange, times, (text) =>
      text.length > most ? `${text.slice(0, most)}...` : text,
    )
    if (line.length <= wholeWrite) return line
  }
}

type Cut = (text: string) => string

/**
 * Apache's `combined` fields, followed by the duration in seconds, the kid and the request number.
 * Log parsers ignore extra fields.
 */
function combined(exchange: Exchange, { at, duration }: Times, cut: Cut): string {
  const { address, method, url, protocol, status, bytes, kid, request } = exchange
  const { referer = '-', userAgent = '-' } = exchange
  const client = address === '' ? '-' : escaped(cut(address))
  const asked = escaped(`${cut(method)} ${cut(url)} ${cut(protocol)}`)
  const from = `"${escaped(cut(referer))}" "${escaped(cut(userAgent))}"`
  const took = (duration / 1_000).toFixed(3)
  return `${client} - - [${dateOf(at)}] "${asked}" ${status} ${bytes} ${from} ${took} ${kid} ${request}\n`
}

/** Lists each field explicitly, because spreading the object would cost 4 us more. */
function json(exchange: Exchange, { at, duration }: Times, cut: Cut): string {
  const { referer, userAgent } = exchange
  const text = JSON.stringify({
    time: new Date(at).toISOString(),
    address: cut(exchange.address),
    method: cut(exchange.method),
    url: cut(exchange.url),
    protocol: cut(exchange.protocol),
    status: exchange.status,
    bytes: exchange.bytes,
    referer: referer && cut(referer),
    userAgent: userAgent && cut(userAgent),
    duration: Math.round(duration * 1_000) / 1_000,
    waited: exchange.waited,
    kid: exchange.kid,
    request: exchange.request,
  })
  const ascii = text.replace(
    /[^ -~]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
  return `${ascii}\n`
}

/** Escapes like Apache, so that a client cannot inject a field or a line. */
function escaped(text: string): string {
  return text.replace(/[^ !#-[\]-~]/g, (char) =>
    char === '"' || char === '\\'
      ? `\\${char}`
      : `\\x${(char.charCodeAt(0) & 0xff).toString(16).padStart(2, '0')}`,
  )
}

let lastSecond = Number.NaN
let lastDate = ''

/**
 * Local time as `18/Dec/2026:04:29:41 +0100`. Cached for a second, because it costs more than the
 * rest of the line.
 */
function dateOf(time: number): string {
  const second = Math.floor(time / 1_000)
  if (second === lastSecond) return lastDate
  // This format does not depend on the locale: `Fri Dec 18 2026 04:29:41 GMT+0100 (CET)`.
  const [, month, day, year, clock, zone = ''] = new Date(time).toString().split(' ')
  lastSecond = second
  lastDate = `${day}/${month}/${year}:${clock} ${zone.slice('GMT'.length)}`
  return lastDate
}
