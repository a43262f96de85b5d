/**
 * Detects whether the kernel's OOM killer killed a process. Used for kids that die from SIGKILL.
 * Linux only.
 */

import { closeSync, constants, openSync, readlinkSync, readSync } from 'node:fs'
import { performance } from 'node:perf_hooks'
import { cgroupDirectories } from './cgroups.js'
import { readOrEmpty } from './proc.js'

/** The most messages to read from /dev/kmsg. */
const maxKernelMessages = 50_000

/** The host's pid namespace, whose inode number is fixed (PROC_PID_INIT_INO). */
const hostPidNamespace = 'pid:[4026531836]'

/**
 * The kernel often kills several kids before the first is reaped. Kills that no kid has claimed
 * within this time have hit other processes.
 */
const claimTimeoutMs = 5_000

/**
 * Returns a function that checks whether a process that has just died was OOM-killed. If /dev/kmsg
 * cannot answer that, each new OOM kill in this process's cgroup counts for one process. `root` is a
 * path prefix for /proc, /sys and /dev.
 */
export function createOomKillDetector(root = ''): (pid: number) => boolean {
  /** The OOM kill counts of the machine and of this process's cgroup. */
  let seen = { machine: machineOomKills(root), group: cgroupOomKills(root) }
  let claimed = seen
  let seenAt = performance.now()
  return (pid) => {
    if (performance.now() - seenAt > claimTimeoutMs) claimed = seen
    const machine = machineOomKills(root)
    if (machine <= claimed.machine) return false
    if (machine !== seen.machine) seenAt = performance.now()
    seen = { machine, group: cgroupOomKills(root) }
    const wasKilled = isKillInKernelLog(pid, root) ?? seen.group > claimed.group
    if (wasKilled) claimed = { machine: claimed.machine + 1, group: claimed.group + 1 }
    return wasKilled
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
