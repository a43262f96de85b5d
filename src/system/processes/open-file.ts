/** Finds out whether another process has a file open, while that process keeps running. */

import { readdirSync, readlinkSync } from 'node:fs'
import { fdPathOf, readFdTarget } from './proc.js'

/**
 * - `changing`: the process opens and closes descriptors too fast to tell.
 * - `unreadable`: the process is gone or hidden, or access is denied. Root without CAP_SYS_PTRACE
 *   can list the descriptors of another user, but cannot read their links.
 */
export type OpenFileState = 'open' | 'closed' | 'changing' | 'unreadable'

/**
 * /proc/PID/fd is no snapshot. A shell moves its descriptors away and back for each redirection, so
 * even a complete reading can miss a file.
 */
const minCompleteReadings = 8
const maxReadings = 32

/** `target` is the link target of a descriptor, such as `socket:[4711]`. */
export function readOpenFileState(pid: number, target: string): OpenFileState {
  let completeReadings = 0
  for (let reading = 0; reading < maxReadings; reading++) {
    const state = readStateOnce(pid, target)
    if (state === 'open' || state === 'unreadable') return state
    if (state === 'closed' && ++completeReadings === minCompleteReadings) return state
  }
  return 'changing'
}

function readStateOnce(pid: number, target: string): OpenFileState {
  // Most programs keep their stdout, which saves the listing.
  if (readFdTarget(pid, 1) === target) return 'open'
  const fds = tryListFds(pid)
  if (fds === undefined) return 'unreadable'
  let isComplete = true
  for (const fd of fds) {
    try {
      if (readlinkSync(fdPathOf(pid, fd)) === target) return 'open'
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') return 'unreadable'
      isComplete = false
    }
  }
  return isComplete && tryListFds(pid)?.join() === fds.join() ? 'closed' : 'changing'
}

function tryListFds(pid: number): number[] | undefined {
  try {
    return readdirSync(`/proc/${pid}/fd`).map(Number)
  } catch {
    return undefined
  }
}
