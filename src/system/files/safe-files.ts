/**
 * Opens files safely for a privileged parent in directories that other users can write to: regular
 * files only, and no links.
 */

import { accessSync, closeSync, constants, fstatSync, lstatSync, openSync } from 'node:fs'
import { dirname } from 'node:path'
import { UsageError } from '../../common/errors.js'

/**
 * Opens a file for a parent that may be root. The path must not be a symbolic link, and the file
 * must be regular and have no other hard link. Otherwise another user could make root write to a
 * file of their choice. Close-on-exec, like every file that Node.js opens.
 * @param description names the file in errors, such as 'logFile /var/log/p.log'
 * @throws UsageError with the reason
 */
export function openSafely(path: string, flags: number, description: string): number {
  // O_NONBLOCK, because opening a FIFO would wait forever for a reader. It has no effect on regular
  // files.
  const safeFlags = constants.O_NOFOLLOW | constants.O_NONBLOCK
  let fd: number
  try {
    fd = openSync(path, flags | safeFlags, 0o640)
  } catch (error) {
    throw unusableFileError(description, error)
  }
  const stats = fstatSync(fd)
  if (stats.isFile() && stats.nlink <= 1) return fd
  closeSync(fd)
  const reason = stats.isFile() ? `it has ${stats.nlink} hard links` : messagesByErrno.ENXIO
  throw new UsageError(`${description} cannot be used: ${reason}`)
}

/**
 * Checks whether `openSafely` could create or open the file, without doing so.
 * @throws UsageError with the reason
 */
export function assertCanOpenSafely(path: string, description: string): void {
  try {
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined) {
      accessSync(dirname(path), constants.W_OK | constants.X_OK)
      return
    }
  } catch (error) {
    throw unusableFileError(description, error)
  }
  closeSync(openSafely(path, constants.O_WRONLY, description))
}

/** Messages for the most common errnos. */
const messagesByErrno: Readonly<Record<string, string>> = {
  ELOOP: 'it is a symbolic link',
  // FreeBSD's errno for O_NOFOLLOW.
  EMLINK: 'it is a symbolic link',
  EISDIR: 'it is a directory',
  // A FIFO without a reader, or a socket.
  ENXIO: 'it is not a regular file',
  ENOENT: 'its directory does not exist',
  ENOTDIR: 'its parent is not a directory',
  EACCES: 'permission denied',
  EPERM: 'permission denied',
  EROFS: 'its file system is read-only',
}

/** Creates the error for a file that cannot be opened. */
function unusableFileError(description: string, error: unknown): UsageError {
  const { code = 'unknown reason' } = error as NodeJS.ErrnoException
  return new UsageError(`${description} cannot be used: ${messagesByErrno[code] ?? code}`, {
    cause: error,
  })
}
