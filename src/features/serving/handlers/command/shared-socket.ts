/**
 * The kid's copy of a program's socket. The last close() resets a connection with unread input, so
 * the kid keeps its copy for as long as the program does, and then lingers if nobody else has one.
 */

import type { Kid } from '../../../../kid/runtime/handler/handler.js'
import { close } from '../../../../system/descriptors.js'
import { hasFacility } from '../../../../system/facilities.js'
import { mayHaveDescendant } from '../../../../system/processes/descendants.js'
import { readOpenFileState } from '../../../../system/processes/open-file.js'
import { readFdTarget } from '../../../../system/processes/proc.js'
import { sessionOf } from '../../../../system/processes/process.js'
import { closeWithLingering } from '../../sockets/close-descriptor.js'
import { hasClosedWithoutInput } from '../../sockets/empty-close.js'

const minPollIntervalMs = 10
const maxPollIntervalMs = 1_000

/**
 * Resolves when the program has exited or closed the socket. No event reports the latter, so this
 * polls, and is late by up to a tenth of the wait.
 */
export function waitUntilReleased(fd: number, pid: number, exited: Promise<void>): Promise<void> {
  if (!hasFacility('procfs')) return Promise.resolve()
  return new Promise((resolve) => {
    let timer: NodeJS.Timeout
    const schedulePoll = (waitedMs: number): void => {
      const delayMs = Math.min(maxPollIntervalMs, Math.max(minPollIntervalMs, waitedMs / 10))
      timer = setTimeout(() => {
        if (mayHoldSocket(pid, fd, pid)) schedulePoll(waitedMs + delayMs)
        else timer = setTimeout(confirmClosed, minPollIntervalMs, waitedMs + delayMs)
      }, delayMs)
    }
    // Readings in a row can fall in step with a loop of the program, so repeat them later.
    const confirmClosed = (waitedMs: number): void => {
      if (mayHoldSocket(pid, fd, pid)) schedulePoll(waitedMs)
      else resolve()
    }
    schedulePoll(0)
    void exited.then(() => {
      clearTimeout(timer)
      resolve()
    })
  })
}

/** Closes the kid's copy. Lingering would take input and output away from any other holder. */
export async function closeSharedSocket(fd: number, programPid: number, kid: Kid): Promise<void> {
  if (hasClosedWithoutInput(fd) || mayHaveOtherHolder(fd, programPid)) close(fd)
  else await new Promise<void>((resolve) => closeWithLingering(fd, kid, resolve))
}

function mayHaveOtherHolder(fd: number, programPid: number): boolean {
  if (!hasFacility('procfs')) return true
  return mayHaveDescendant(programPid, (pid) => mayHoldSocket(pid, fd, programPid))
}

function mayHoldSocket(pid: number, fd: number, programPid: number): boolean {
  const target = readFdTarget('self', fd)
  if (target === undefined) return true
  const state = readOpenFileState(pid, target)
  // The program's session includes its group, and getsid() needs no access to /proc.
  return state === 'unreadable' ? sessionOf(pid) === programPid : state !== 'closed'
}
