/** Imposes real kernel limits on single processes with cgroups v1. Requires root. */

import { accessSync, constants, existsSync, mkdirSync, rmdirSync, writeFileSync } from 'node:fs'
import { cgroupDirectories } from '../../../src/system/processes/cgroups.js'
import type { TestBed } from './test-bed.js'

/** New cgroups go below this one, so that the limits of the whole run still apply. */
function ownCgroup(controller: 'memory' | 'pids'): string | undefined {
  return cgroupDirectories(controller).find((folder) => existsSync(`${folder}/tasks`))
}

/** Whether this process can create cgroups for a controller. */
export function canCreateCgroups(controller: 'memory' | 'pids'): boolean {
  const folder = ownCgroup(controller)
  if (folder === undefined) return false
  try {
    accessSync(`${folder}/cgroup.procs`, constants.W_OK)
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
  const path = `${ownCgroup(controller)}/preforkd-fault-${pid}`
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
