/** Formats the header of a CGI response. Validates every value to prevent header injection. */

import { STATUS_CODES } from 'node:http'
import { isPromise } from '../../../kid/runtime/handler/promise.js'

/** Header values by name. An array produces one line per value, as needed for `Set-Cookie`. */
export type CgiHeaders = Readonly<
  Record<string, string | number | readonly (string | number)[] | undefined>
>

/** Headers as pairs of a name and a value, such as a `Headers` object or a Map. */
export type CgiHeaderPairs = Iterable<readonly [string, CgiHeaders[string]]>

/**
 * Turns pairs into an object.
 * @throws TypeError if `headers` is neither pairs nor an object
 */
export function toHeaderObject(headers: CgiHeaders | CgiHeaderPairs): CgiHeaders {
  if (typeof headers !== 'object' || headers === null || isPromise(headers))
    throw new TypeError(invalidHeadersMessage)
  if (!(Symbol.iterator in headers)) return headers
  const valuesByName: Record<string, (string | number)[]> = Object.create(null)
  for (const pair of headers) {
    if (!Array.isArray(pair) || pair.length !== 2) throw new TypeError(invalidHeadersMessage)
    const [name, values] = pair
    if (values !== undefined) valuesByName[name] = (valuesByName[name] ?? []).concat(values)
  }
  return valuesByName
}

const invalidHeadersMessage =
  'the response headers must be an object, a Headers object, or pairs of a name and a value'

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
