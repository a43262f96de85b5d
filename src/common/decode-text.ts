/** Decodes the text files that people write, in the forms in which editors save them. */

import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js'

/**
 * Decodes UTF-8, or the UTF-16 that a byte order mark announces, as PowerShell writes it. Every
 * line ending becomes \n, and invalid bytes become U+FFFD.
 */
export function decodeText(bytes: Buffer): string {
  return legacyHookDecode(bytes, 'utf-8').replace(/\r\n?/g, '\n')
}

/** Whether a part of a decoded text has lost characters, because the file had another encoding. */
export function isMisdecoded(text: string): boolean {
  return text.includes('\ufffd') || text.includes('\0')
}
