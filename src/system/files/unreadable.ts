/** Explains why a file that the user specified cannot be read. */

import { accessSync, constants, statSync } from 'node:fs'

export const isDirectoryMessage = 'is a directory'

/** Messages for the most common errnos, phrased to follow the file name. */
const messagesByErrno: Readonly<Record<string, string>> = {
  ENOENT: 'does not exist',
  ENOTDIR: 'does not exist',
  EACCES: 'cannot be read: permission denied',
  EISDIR: isDirectoryMessage,
  ELOOP: 'is a symbolic link loop',
}

/** The message for an errno, phrased to follow the file name. */
export function describeReadError(code: string): string {
  return messagesByErrno[code] ?? `cannot be read: ${code}`
}

/**
 * Checks a file and returns such a message, or undefined if it is readable. Does not open it,
 * because a FIFO can be read only once.
 */
export function explainUnreadableFile(path: string): string | undefined {
  try {
    accessSync(path, constants.R_OK)
    return statSync(path).isDirectory() ? isDirectoryMessage : undefined
  } catch (error) {
    return describeReadError((error as NodeJS.ErrnoException).code ?? String(error))
  }
}
