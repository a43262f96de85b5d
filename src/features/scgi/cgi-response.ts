/** Makes the header of a CGI response from plain data. It checks every value, so that none can add a header line. */

import { STATUS_CODES } from 'node:http'

/** Header lines by name; a list makes one line for each value, as for `Set-Cookie`. */
export type CgiHeaders = Readonly<
  Record<string, string | number | readonly (string | number)[] | undefined>
>

const token = /^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/
/**
 * Matches what a header value must not contain: control characters except tab, and characters that do not fit in one byte.
 */
const forbidden = /[^\t\x20-\x7e\x80-\xff]/

/**
 * Returns `Status`, the headers and the empty line; send it as latin1. If the status, a name or a value is impossible in a
 * response, throws TypeError: one sentence that names the header.
 */
export function formatCgiHeader(status: number | string, headers: CgiHeaders): string {
  let text = `Status: ${statusLine(status)}\r\n`
  for (const [name, given] of Object.entries(headers)) {
    if (given === undefined) continue
    if (!token.test(name)) {
      throw new TypeError(`invalid response header name: ${JSON.stringify(name)}`)
    }
    if (name.toLowerCase() === 'status') {
      throw new TypeError('set the response status with status, not with a header')
    }
    for (const value of Array.isArray(given) ? given : [given]) {
      if (!['string', 'number'].includes(typeof value) || forbidden.test(String(value))) {
        throw new TypeError(`invalid value for response header ${name}`)
      }
      text += `${name}: ${value}\r\n`
    }
  }
  return `${text}\r\n`
}

function statusLine(status: number | string): string {
  const text =
    typeof status === 'number' ? `${status} ${STATUS_CODES[status] ?? 'Unknown'}` : String(status)
  if (/^[2-5]\d\d( |$)/.test(text) && !forbidden.test(text)) return text
  throw new TypeError(
    `the response status must look like 200 or "200 OK", not ${JSON.stringify(status)}`,
  )
}
