/** Imposes real kernel limits on single processes with cgroups v1. Requires root. */

import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from 'node:fs'
import { basename } from 'node:path'
import { cgroupDirectories } from '../../../src/system/processes/cgroups.js'
import { waitUntil } from '../../support/harness/processes.js'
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
 * Creates a cgroup with a limit such as `pids.max=1`. A process joins it when its pid is written to
 * `procsPath`. The cgroup is removed after the row.
 */
export function createCgroup(testBed: TestBed, controller: 'memory' | 'pids', limit: string) {
  // Not named after a pid, which a run in another PID namespace may have too.
  const path = `${ownCgroup(controller)}/${basename(testBed.directory)}`
  mkdirSync(path)
  testBed.afterProcessesExit(async () => {
    // A killed process is no longer found by its environment while the kernel still tears it down.
    await waitUntil(() => readFileSync(`${path}/tasks`, 'utf8') === '', 'the cgroup to be empty')
    rmdirSync(path)
  })
  const setLimit = (limit: string) => {
    const [name = '', value = ''] = limit.split('=')
    writeFileSync(`${path}/${name}`, value)
  }
  setLimit(limit)
  return { procsPath: `${path}/cgroup.procs`, setLimit }
}

/** Moves a process into a new cgroup, and returns a function that changes the limit. */
export function limitWithCgroup(
  testBed: TestBed,
  pid: number,
  controller: 'memory' | 'pids',
  limit: string,
): (limit: string) => void {
  const { procsPath, setLimit } = createCgroup(testBed, controller, limit)
  writeFileSync(procsPath, String(pid))
  return setLimit
}
