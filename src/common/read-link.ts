/** Reads a symlink that may not exist. */

import { readlinkSync } from 'node:fs'

/** Returns undefined if the file is missing, inaccessible or not a symlink. */
export function tryReadLink(path: string): string | undefined {
  try {
    return readlinkSync(path)
  } catch {
    return undefined
  }
}
