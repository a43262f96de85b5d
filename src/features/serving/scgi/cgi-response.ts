/** Formats the header of a CGI response. Validates every value to prevent header injection. */

import { STATUS_CODES } from 'node:http'

/** Header values by name. An array produces one line per value, as needed for `Set-Cookie`. */
export type CgiHeaders = Readonly<
  Record<string, string | number | readonly (string | number)[] | undefined>
>

const tokenPattern = /^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/
/**
 * Characters that are invalid in a header value: control characters other than tab, and anything
 * beyond latin1.
 */
const invalidValuePattern = /[^\t\x20-\x7e\x80-\xff]/

/**
 * Returns the `Status` line, the headers and the empty line, to be sent as latin1. Throws a
 * TypeError that names any invalid status, header name or value.
 */
export function formatCgiHeader(status: number | string, headers: CgiHeaders): string {
  let text = `Status: ${statusLine(status)}\r\n`
  for (const [name, values] of Object.entries(headers)) {
    if (values === undefined) continue
    if (!tokenPattern.test(name)) {
      throw new TypeError(`invalid response header name: ${JSON.stringify(name)}`)
    }
    if (name.toLowerCase() === 'status') {
      throw new TypeError('set the response status with status, not with a header')
    }
    for (const value of Array.isArray(values) ? values : [values]) {
      if (!['string', 'number'].includes(typeof value) || invalidValuePattern.test(String(value))) {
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
  if (/^[2-5]\d\d( |$)/.test(text) && !invalidValuePattern.test(text)) return text
  throw new TypeError(
    `the response status must look like 200 or "200 OK", not ${JSON.stringify(status)}`,
  )
}
