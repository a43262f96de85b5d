/**
 * Detects whether the kernel's OOM killer killed a process. Used for kids that die from SIGKILL.
 * Linux only.
 */

import { closeSync, constants, openSync, readSync } from 'node:fs'
import { groupFolders } from '../../system/processes/control-groups.js'
import { readOrEmpty } from '../../system/processes/proc.js'

/** The most messages to read from /dev/kmsg. */
const mostMessages = 50_000

/**
 * Returns a function that checks whether a process was OOM-killed since the previous call. If
 * /dev/kmsg is not readable, any OOM kill in this process's cgroup since then counts.
 */
export function killsByMemory(): (pid: number) => boolean {
  /** The OOM kill counts of the machine and of this process's cgroup. */
  let last = { machine: killsOnMachine(), group: killsInGroup() }
  return (pid) => {
    const before = last
    const machine = killsOnMachine()
    if (machine === before.machine) return false
    last = { machine, group: killsInGroup() }
    return isInMessages(pid) ?? last.group > before.group
  }
}

function killsOnMachine(): number {
  return countIn('/proc/vmstat')
}

/** cgroup v2 has the count in memory.events, and v1 in memory.oom_control. */
function killsInGroup(): number {
  const files = groupFolders('memory').map((folder) => [
    `${folder}/memory.events`,
    `${folder}/memory.oom_control`,
  ])
  return countIn(...files.flat())
}

function countIn(...files: string[]): number {
  for (const file of files) {
    const [, count] = /^oom_kill (\d+)$/m.exec(readOrEmpty(file)) ?? []
    if (count !== undefined) return Number(count)
  }
  return 0
}

/** Whether the kernel log reports killing this process; undefined if the log is not readable. */
function isInMessages(pid: number): boolean | undefined {
  let fd: number
  try {
    fd = openSync('/dev/kmsg', constants.O_RDONLY | constants.O_NONBLOCK)
  } catch {
    return undefined
  }
  const buffer = Buffer.allocUnsafe(8_192)
  let found = false
  for (let i = 0; i < mostMessages && !found; i++) {
    try {
      const message = buffer.toString('latin1', 0, readSync(fd, buffer))
      found = message.includes(`Killed process ${pid} `)
    } catch (error) {
      // EPIPE means that the ring buffer has overwritten this message.
      if ((error as NodeJS.ErrnoException).code !== 'EPIPE') break
    }
  }
  closeSync(fd)
  return found
}
