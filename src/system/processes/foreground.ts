/** Finds out whether this process is in the foreground of its terminal. */

import { closeSync, constants, openSync } from 'node:fs'
import { binding } from '../binding.js'
import { readProcessStat } from './stat.js'

/**
 * Whether this process is in its terminal's foreground group, so that a signal may have been typed.
 * False if unknown.
 */
export function isInForeground(): boolean {
  // /proc comes first, because a chroot or a sandbox may have no /dev/tty.
  const stat = readProcessStat('self')
  if (stat !== undefined) return stat.group === stat.foreground
  let fd: number | undefined
  try {
    fd = openSync('/dev/tty', constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOCTTY)
    return binding.isForeground(fd) === 1
  } catch {
    // ENXIO: there is no controlling terminal.
    return false
  } finally {
    if (fd !== undefined) closeSync(fd)
  }
}
