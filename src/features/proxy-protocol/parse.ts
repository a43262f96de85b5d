/**
 * Parses a version 1 or 2 PROXY header from the first bytes of a connection. Pure, and never
 * throws.
 */

import type { Parsed } from './header.js'
import { parseVersion1 } from './version-1.js'
import { parseVersion2 } from './version-2.js'

/**
 * Parses the header at the start of `bytes` and ignores the rest. Reports an error as soon as a
 * byte is invalid. If the result is `more`, call it again with all bytes received so far.
 */
export function parseProxyHeader(bytes: Buffer): Parsed {
  const error = 'neither PROXY nor the version 2 signature'
  return parseVersion1(bytes) ?? parseVersion2(bytes) ?? { error }
}
