/** Makes a server visible to commands while it loads its configuration, and has no socket yet. */

import { isInOtherPidNamespace } from '../system/processes/pid-namespace.js'
import { listPids } from '../system/processes/proc.js'
import { readProcessTitle, readProcessUid } from '../system/processes/process-info.js'

const startingTitle = 'preforkd: starting'

/** Lasts until this process takes the title of a parent or a supervisor. */
export function markAsStartingServer(): void {
  process.title = startingTitle
}

/** The users for whom another process is starting a server in this pid namespace. */
export function listUidsOfStartingServers(): number[] {
  return listPids()
    .filter((pid) => pid !== process.pid && readProcessTitle(pid) === startingTitle)
    .filter((pid) => !isInOtherPidNamespace(pid))
    .flatMap((pid) => readProcessUid(pid) ?? [])
}
