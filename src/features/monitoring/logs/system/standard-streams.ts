/**
 * Points stdout and stderr at a log file, so that it also gets what bypasses the logger: a fatal
 * error of Node.js, or `console.log` in a hook.
 */

import { fstatSync } from 'node:fs'
import { binding } from '../../../../system/binding.js'
import { throwIfErrno } from '../../../../system/errno.js'

const outputFds = [1, 2]

/**
 * Makes stdout and stderr copies of `fd`.
 * @throws SystemError
 */
export function redirectOutput(fd: number): void {
  for (const outputFd of outputFds) replaceFd(outputFd, fd)
}

/** Moves each of stdout and stderr to `newFd` if it writes to the same file as `oldFd`. */
export function moveStdioToNewFile(oldFd: number, newFd: number): void {
  const oldFile = fstatSync(oldFd, { bigint: true })
  for (const outputFd of outputFds) {
    const { dev, ino } = fstatSync(outputFd, { bigint: true })
    if (dev === oldFile.dev && ino === oldFile.ino) replaceFd(outputFd, newFd)
  }
}

function replaceFd(fd: number, source: number): void {
  throwIfErrno(binding.replace(fd, source), 'dup3', `descriptor ${fd}`)
  binding.keepOnExec(fd)
}
