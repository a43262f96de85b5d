/** The kinds of output whose cost is measured, and the check that all lines arrive. Pure. */

import type { Server } from './results.js'

export interface LineKind {
  readonly title: string
  /** A worker replaces the `@` with `<PID-NUMBER>`. */
  readonly line: string
  readonly flags?: readonly string[]
  /** Of all workers together. Without this, they write as fast as they can. */
  readonly perSecond?: number
}

export const logServers: readonly Server[] = ['preforkd', 'pm2', 'before']
export const logWorkers = 4
export const floodScenario = 'flood'

const userAgent =
  'Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36'

/** What pino-http logs for a request to Express. */
const json = JSON.stringify({
  level: 30,
  time: 1_798_000_000_000,
  pid: 12_345,
  hostname: 'web-1',
  req: {
    id: 17,
    method: 'GET',
    url: '/orders/@',
    query: {},
    params: {},
    headers: { host: 'shop.example', 'user-agent': userAgent, accept: '*/*' },
    remoteAddress: '127.0.0.1',
    remotePort: 54_321,
  },
  res: {
    statusCode: 200,
    headers: {
      'x-powered-by': 'Express',
      'content-type': 'application/json; charset=utf-8',
      'content-length': '15',
      etag: 'W/"f-0123456789abcdefghijklmnopq"',
    },
  },
  responseTime: 12,
  msg: 'request completed',
})
const withField = (value: string) => `${json.slice(0, -1)},"extra":${value}}`

export const pinoHttpLines: LineKind = { title: 'pino-http', line: json }

export const lineKinds: readonly LineKind[] = [
  pinoHttpLines,
  { title: 'pino-http, 1,000 lines/s', line: json, perSecond: 1_000 },
  { title: "pino-http, `kidOutput: 'raw'`", line: json, flags: ['--kid-output', 'raw'] },
  { title: 'With non-ASCII text', line: withField('"Zo\u00eb \u6771\u4eac"') },
  { title: 'With a control character', line: withField('"\\u0007"') },
  { title: 'With a 64-bit integer', line: withField('9007199254740993') },
  { title: 'Text', line: `127.0.0.1 "GET /orders/@ HTTP/1.1" 200 15 "${userAgent}"` },
  { title: 'Text with colors', line: '\x1b[0mGET /orders/@ \x1b[32m200\x1b[0m 12 ms - 15\x1b[0m' },
]

/** Counts the numbered lines in the pieces of a log. */
export class LineCounter {
  count = 0
  readonly #lastNumbers = new Map<string, number>()
  #partialLine = ''

  /** @throws Error if a worker's line is missing, repeated or out of order */
  add(piece: string): void {
    const text = this.#partialLine + piece
    const end = text.lastIndexOf('\n') + 1
    this.#partialLine = text.slice(end)
    for (const [, pid = '', number] of text.slice(0, end).matchAll(/<(\d+)-(\d+)>/g)) {
      const expected = (this.#lastNumbers.get(pid) ?? 0) + 1
      if (Number(number) !== expected)
        throw new Error(`line ${number} of pid ${pid} came in place of line ${expected}`)
      this.#lastNumbers.set(pid, expected)
      this.count++
    }
  }
}
