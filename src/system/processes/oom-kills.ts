/**
 * Detects whether the kernel's OOM killer killed a process. Used for kids that die from SIGKILL.
 * Linux only.
 */

import { closeSync, constants, openSync, readlinkSync, readSync } from 'node:fs'
import { cgroupDirectories } from './cgroups.js'
import { readOrEmpty } from './proc.js'

/** The most messages to read from /dev/kmsg. */
const maxKernelMessages = 50_000

/** The host's pid namespace, whose inode number is fixed (PROC_PID_INIT_INO). */
const hostPidNamespace = 'pid:[4026531836]'

/**
 * Returns a function that checks whether a process was OOM-killed since the previous call. If
 * /dev/kmsg cannot answer that, any OOM kill in this process's cgroup since then counts. `root` is
 * a path prefix for /proc, /sys and /dev.
 */
export function createOomKillDetector(root = ''): (pid: number) => boolean {
  /** The OOM kill counts of the machine and of this process's cgroup. */
  let lastKillCounts = { machine: machineOomKills(root), group: cgroupOomKills(root) }
  return (pid) => {
    const previousKillCounts = lastKillCounts
    const machineKills = machineOomKills(root)
    if (machineKills === previousKillCounts.machine) return false
    lastKillCounts = { machine: machineKills, group: cgroupOomKills(root) }
    return isKillInKernelLog(pid, root) ?? lastKillCounts.group > previousKillCounts.group
  }
}

function machineOomKills(root: string): number {
  return readOomKillCount(`${root}/proc/vmstat`)
}

/** cgroup v2 has the count in memory.events, and v1 in memory.oom_control. */
function cgroupOomKills(root: string): number {
  const files = cgroupDirectories('memory', root).map((folder) => [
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

/**
 * Whether the kernel log reports killing this process. Undefined if the log is not readable, and in
 * a container: the log has the host's pids, which are not the ones that we know.
 */
function isKillInKernelLog(pid: number, root: string): boolean | undefined {
  let fd: number
  try {
    if (readlinkSync(`${root}/proc/self/ns/pid`) !== hostPidNamespace) return undefined
    fd = openSync(`${root}/dev/kmsg`, constants.O_RDONLY | constants.O_NONBLOCK)
  } catch {
    return undefined
  }
  const buffer = Buffer.allocUnsafe(8_192)
  let found = false
  for (let i = 0; i < maxKernelMessages && !found; i++) {
    try {
      const message = buffer.toString('latin1', 0, readSync(fd, buffer))
      if (message === '') break
      found = message.includes(`Killed process ${pid} `)
    } catch (error) {
      // EPIPE means that the ring buffer has overwritten this message.
      if ((error as NodeJS.ErrnoException).code !== 'EPIPE') break
    }
  }
  closeSync(fd)
  return found
}
