/** Reads a PROXY header, version 1 or 2, from the first bytes of a connection. Pure, and never throws. */

import type { Parsed } from './header.js'
import { parseVersion1 } from './version-1.js'
import { parseVersion2 } from './version-2.js'

/**
 * Reads the header at the beginning of `bytes` and ignores the bytes after it. If the bytes are no header, the first wrong
 * byte shows it. If the result is `more`, call again with all bytes from the beginning.
 */
export function parseProxyHeader(bytes: Buffer): Parsed {
  const error = 'neither PROXY nor the version 2 signature'
  return parseVersion1(bytes) ?? parseVersion2(bytes) ?? { error }
}
