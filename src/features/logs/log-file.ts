/**
 * A file for the log or the access log. Writes never block, and the file can be reopened for log
 * rotation.
 */

import { constants } from 'node:fs'
import { LineWriter, type OnLoss } from '../../parent/reporting/line-writer.js'
import { openSafely } from '../../system/files/safe-files.js'

const openFlags = constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT

const stdoutFd = 1

/** The option that sets the file's path, for error messages. */
type LogFileOption = 'logFile' | 'accessLog'

export class LogFile extends LineWriter {
  readonly path: string
  readonly #option: LogFileOption

  /** @param fd an open file; use `openLogFile` for a path */
  constructor(path: string, fd: number, onLoss?: OnLoss, option: LogFileOption = 'logFile') {
    super(fd, onLoss)
    this.path = path
    this.#option = option
  }

  /**
   * Reopens the path after the file was rotated. Buffered lines go to the new file.
   * @throws UsageError with the reason; the old file then stays in use
   */
  reopen(): void {
    this.switchTo(openSafely(this.path, openFlags, `${this.#option} ${this.path}`))
  }
}

/**
 * Opens a log file, creating it if necessary. `-` means stdout.
 * @throws UsageError with one sentence that names the file and the reason
 */
export function openLogFile(path: string, onLoss?: OnLoss, option?: LogFileOption): LogFile {
  const fd = path === '-' ? stdoutFd : openSafely(path, openFlags, `${option ?? 'logFile'} ${path}`)
  return new LogFile(path, fd, onLoss, option)
}
