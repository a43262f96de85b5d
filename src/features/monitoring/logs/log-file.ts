/**
 * A file for the log or the access log. Writes never block. The file can rotate itself by size, or
 * be reopened after another program has rotated it.
 */

import { constants, fchmodSync, fchownSync, fstatSync, openSync } from 'node:fs'
import { firstLineOfError } from '../../../common/errors.js'
import { LineWriter, type OnLinesLost } from '../../../parent/reporting/line-writer.js'
import { openSafely } from '../../../system/files/safe-files.js'
import { type LogRotation, rotateIfFull } from './rotation.js'
import { moveStdioToNewFile } from './system/standard-streams.js'

const openFlags = constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT

const stdoutFd = 1

/** The option that sets the file's path, for error messages. */
type LogFileOption = 'logFile' | 'accessLog'

export class LogFile extends LineWriter {
  readonly path: string
  readonly #optionName: LogFileOption
  readonly #rotation: LogRotation | undefined
  /** The file that was opened last. */
  #fd: number
  #isRotationFailing = false

  /** @param fd an open file; use `openLogFile` for a path */
  constructor(
    path: string,
    fd: number,
    onLoss?: OnLinesLost,
    optionName: LogFileOption = 'logFile',
    rotation?: LogRotation,
  ) {
    super(fd, onLoss, path === '-' ? undefined : path)
    this.path = path
    this.#fd = fd
    this.#optionName = optionName
    this.#rotation = rotation
  }

  /**
   * Reopens the path after the file was rotated. Buffered lines go to the new file, and so do
   * stdout and stderr if they went to the old one, as they do in a daemon. A missing file is
   * created with the mode and the owner of the old one.
   * @throws UsageError with the reason; the old file then stays in use
   */
  reopen(): void {
    const fd =
      createFileWithSameOwner(this.path, this.#fd) ?? openForAppending(this.path, this.#optionName)
    try {
      moveStdioToNewFile(this.#fd, fd)
    } catch {
      // An embedding program may have closed its standard streams. The log does not need them.
    }
    this.#fd = fd
    this.switchToFile(fd)
  }

  protected override prepareWrite(byteCount: number): Promise<void> | undefined {
    return this.#rotation && this.#rotate(byteCount, this.#rotation)
  }

  /** Also follows a rotation by another process. After a failure, the old file stays in use. */
  async #rotate(byteCount: number, rotation: LogRotation): Promise<void> {
    try {
      const inode = await rotateIfFull(this.path, byteCount, rotation)
      if (inode !== fstatSync(this.#fd, { bigint: true }).ino) this.reopen()
      this.#isRotationFailing = false
    } catch (error) {
      if (this.#isRotationFailing) return
      this.#isRotationFailing = true
      rotation.onFailure(
        `cannot rotate ${this.path}, so it keeps growing: ${firstLineOfError(error)}`,
      )
    }
  }
}

/**
 * Opens a log file, creating it if necessary. `-` means stdout, which is never rotated.
 * @throws UsageError with one sentence that names the file and the reason
 */
export function openLogFile(
  path: string,
  onLoss?: OnLinesLost,
  option?: LogFileOption,
  rotation?: LogRotation,
): LogFile {
  if (path === '-') return new LogFile(path, stdoutFd, onLoss, option)
  return new LogFile(path, openForAppending(path, option), onLoss, option, rotation)
}

/**
 * Creates a file with the mode, owner and group of `oldFd`, like logrotate's `create`. Returns
 * undefined if that fails, as it does if the file exists.
 */
function createFileWithSameOwner(path: string, oldFd: number): number | undefined {
  const { mode, uid, gid } = fstatSync(oldFd)
  let fd: number
  try {
    // Private at first, because a reader who opens it early would keep the access.
    fd = openSync(path, openFlags | constants.O_EXCL, 0o600)
  } catch {
    return undefined
  }
  // Only root can change the owner, and only a member can set the group.
  const hasGroup =
    runsWithoutError(() => fchownSync(fd, uid, gid)) ||
    runsWithoutError(() => fchownSync(fd, -1, gid))
  // This fails on file systems without modes.
  runsWithoutError(() => fchmodSync(fd, mode & (hasGroup ? 0o777 : 0o707)))
  return fd
}

function runsWithoutError(action: () => void): boolean {
  try {
    action()
    return true
  } catch {
    return false
  }
}

/**
 * Returns a descriptor.
 * @throws UsageError with one sentence that names the file and the reason
 */
export function openForAppending(path: string, option: LogFileOption = 'logFile'): number {
  return openSafely(path, openFlags, `${option} ${path}`)
}
