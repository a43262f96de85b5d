/** Reads the limits on the number of tasks, which are processes and their threads. Linux only. */

import { cgroupDirectories } from './cgroups.js'
import { listPids, parseProcField, readSmallProcFile } from './proc.js'

/** A limit, and how many more tasks it allows. */
export interface TaskLimit {
  readonly name: 'ulimit -u' | 'pids.max'
  readonly limit: number
  readonly free: number
}

/**
 * The tightest limit of the child process `pid`; undefined if none leaves fewer than `wanted` tasks
 * free. `root` is a path prefix for /proc and /sys.
 */
export function lowestTaskLimit(pid: number, wanted: number, root = ''): TaskLimit | undefined {
  const cgroupLimits = cgroupDirectories('pids', root).map((folder): TaskLimit => {
    const read = (name: string) => Number.parseInt(readSmallProcFile(`${folder}/${name}`), 10)
    const limit = read('pids.max')
    return { name: 'pids.max', limit, free: limit - read('pids.current') }
  })
  // "max", "unlimited" and a missing file all parse as NaN, which fails the comparison.
  return [...cgroupLimits, ...readUserLimit(pid, wanted, root)]
    .filter(({ free }) => free < wanted)
    .sort((a, b) => a.free - b.free)[0]
}

/** RLIMIT_NPROC counts all tasks of the real user, and does not apply to root. */
function readUserLimit(pid: number, wanted: number, root: string): TaskLimit[] {
  const limits = readSmallProcFile(`${root}/proc/${pid}/limits`)
  const limit = Number(/^Max processes\s+(\d+)/m.exec(limits)?.[1])
  const { uid } = readTasksOf(pid, root)
  // Counting a user's tasks reads every process, so first try with those of all users.
  const allTasks = Number(/\/(\d+)/.exec(readSmallProcFile(`${root}/proc/loadavg`))?.[1])
  if (!(uid > 0 && limit - allTasks < wanted)) return []
  const used = listPids()
    .map((each) => readTasksOf(each, root))
    .reduce((sum, tasks) => sum + (tasks.uid === uid ? tasks.threads : 0), 0)
  return [{ name: 'ulimit -u', limit, free: limit - used }]
}

/** The real user of a process and its number of threads; both 0 if it has exited. */
export function readTasksOf(pid: number, root = ''): { uid: number; threads: number } {
  const status = readSmallProcFile(`${root}/proc/${pid}/status`)
  return { uid: parseProcField(status, 'Uid:'), threads: parseProcField(status, 'Threads:') }
}
