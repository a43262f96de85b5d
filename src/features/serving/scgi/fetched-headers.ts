/** `fetch()` decodes a response's body, but keeps the headers that describe the encoded one. */

import type { CgiHeaderPairs, CgiHeaders } from './cgi-response.js'

/** Drops those headers from the result of a `fetch()`. Returns any other headers unchanged. */
export function dropStaleFetchHeaders(
  headers: CgiHeaders | CgiHeaderPairs,
): CgiHeaders | CgiHeaderPairs {
  if (!isFromFetch(headers)) return headers
  const staleNames = ['transfer-encoding']
  // With one unknown coding in the list, `fetch()` decodes none.
  if (headers.get('content-encoding')?.split(',').every(isDecodedByFetch))
    staleNames.push('content-encoding', 'content-length')
  return [...headers].filter(([name]) => !staleNames.includes(name))
}

/** Fetched headers are immutable, unlike those of a body that the app has compressed itself. */
function isFromFetch(headers: unknown): headers is Headers {
  // `instanceof Headers` would load undici into every kid.
  if (Object.prototype.toString.call(headers) !== '[object Headers]') return false
  try {
    ;(headers as Headers).delete('x-preforkd-absent')
    return false
  } catch {
    return true
  }
}

function isDecodedByFetch(coding: string): boolean {
  const name = coding.trim().toLowerCase()
  if (name !== 'zstd') return ['gzip', 'x-gzip', 'deflate', 'br'].includes(name)
  const [major = 0, minor = 0] = (process.versions.undici ?? '').split('.').map(Number)
  return major > 7 || (major === 7 && minor >= 11)
}
