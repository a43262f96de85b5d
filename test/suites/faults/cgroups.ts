/** Imposes real kernel limits on single processes with cgroups v1. Requires root. */

import { accessSync, constants, mkdirSync, rmdirSync, writeFileSync } from 'node:fs'
import type { TestBed } from './test-bed.js'

const cgroupRoot = '/sys/fs/cgroup'

/** Whether this process can create cgroups for a controller. */
export function canCreateCgroups(controller: 'memory' | 'pids'): boolean {
  try {
    accessSync(`${cgroupRoot}/${controller}/cgroup.procs`, constants.W_OK)
    return true
  } catch {
    return false
  }
}

/**
 * Moves a process into a new cgroup with a limit such as `pids.max=1`, and returns a function that
 * changes the limit. The cgroup is removed after the row.
 */
export function limitWithCgroup(
  testBed: TestBed,
  pid: number,
  controller: 'memory' | 'pids',
  limit: string,
): (limit: string) => void {
  const path = `${cgroupRoot}/${controller}/preforkd-fault-${pid}`
  mkdirSync(path)
  testBed.afterProcessesExit(() => rmdirSync(path))
  const setLimit = (limit: string) => {
    const [name = '', value = ''] = limit.split('=')
    writeFileSync(`${path}/${name}`, value)
  }
  setLimit(limit)
  writeFileSync(`${path}/cgroup.procs`, String(pid))
  return setLimit
}
