/**
 * Detects whether the kernel's OOM killer killed a process. Used for kids that die from SIGKILL.
 * Linux only.
 */

import { closeSync, constants, openSync, readSync } from 'node:fs'
import { cgroupDirectories } from '../../system/processes/cgroups.js'
import { readOrEmpty } from '../../system/processes/proc.js'

/** The most messages to read from /dev/kmsg. */
const maxKernelMessages = 50_000

/**
 * Returns a function that checks whether a process was OOM-killed since the previous call. If
 * /dev/kmsg is not readable, any OOM kill in this process's cgroup since then counts.
 */
export function createOomKillDetector(): (pid: number) => boolean {
  /** The OOM kill counts of the machine and of this process's cgroup. */
  let lastKillCounts = { machine: machineOomKills(), group: cgroupOomKills() }
  return (pid) => {
    const previousKillCounts = lastKillCounts
    const machineKills = machineOomKills()
    if (machineKills === previousKillCounts.machine) return false
    lastKillCounts = { machine: machineKills, group: cgroupOomKills() }
    return isKillInKernelLog(pid) ?? lastKillCounts.group > previousKillCounts.group
  }
}

function machineOomKills(): number {
  return readOomKillCount('/proc/vmstat')
}

/** cgroup v2 has the count in memory.events, and v1 in memory.oom_control. */
function cgroupOomKills(): number {
  const files = cgroupDirectories('memory').map((folder) => [
    `${folder}/memory.events`,
    `${folder}/memory.oom_control`,
  ])
  return readOomKillCount(...files.flat())
}

function readOomKillCount(...files: string[]): number {
  for (const file of files) {
    const [, count] = /^oom_kill (\d+)$/m.exec(readOrEmpty(file)) ?? []
    if (count !== undefined) return Number(count)
  }
  return 0
}

/** Whether the kernel log reports killing this process; undefined if the log is not readable. */
function isKillInKernelLog(pid: number): boolean | undefined {
  let fd: number
  try {
    fd = openSync('/dev/kmsg', constants.O_RDONLY | constants.O_NONBLOCK)
  } catch {
    return undefined
  }
  const buffer = Buffer.allocUnsafe(8_192)
  let found = false
  for (let i = 0; i < maxKernelMessages && !found; i++) {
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
