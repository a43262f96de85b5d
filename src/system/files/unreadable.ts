/** Says why a file that a user has named cannot be read. */

import { accessSync, constants, statSync } from 'node:fs'

export const isDirectory = 'is a directory'

/** The most common reasons by errno, in words that follow the name of the file. */
const reasons: Readonly<Record<string, string>> = {
  ENOENT: 'does not exist',
  ENOTDIR: 'does not exist',
  EACCES: 'cannot be read: permission denied',
  EISDIR: isDirectory,
  ELOOP: 'is a symbolic link loop',
}

/** The reason for an errno, in words that follow the name of the file. */
export function whyUnread(code: string): string {
  return reasons[code] ?? `cannot be read: ${code}`
}

/** The same for a file as it is now; undefined if it can be read. Does not open it, because a FIFO can be read only once. */
export function whyUnreadable(path: string): string | undefined {
  try {
    accessSync(path, constants.R_OK)
    return statSync(path).isDirectory() ? isDirectory : undefined
  } catch (error) {
    return whyUnread((error as NodeJS.ErrnoException).code ?? String(error))
  }
}
