/** Removes files whose removal may fail. */

import { unlinkSync } from 'node:fs'

/** For callers to which a leftover file is harmless. Never throws. */
export function tryUnlink(path: string): void {
  try {
    unlinkSync(path)
  } catch {
    // The file is already gone or cannot be removed.
  }
}
