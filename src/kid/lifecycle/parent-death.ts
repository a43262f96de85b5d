/** Makes Linux kill a kid when its parent dies, even if the kid is blocked (PR_SET_PDEATHSIG). */

import { syncBuiltinESMExports } from 'node:module'
import { exitCodes } from '../../common/errors.js'
import { exitImmediately, setParentDeathSignal } from '../../system/processes/process.js'

/** These calls clear the parent death signal (prctl(2)); `setgroups` and `initgroups` do not. */
const credentialSetters = ['setuid', 'seteuid', 'setgid', 'setegid'] as const

/**
 * Sets the parent death signal again, although the launcher already did. The kernel clears it on
 * exec of a Node.js binary with file capabilities, such as `setcap cap_net_bind_service`. It also
 * clears it when an app starts as root, listens, and then drops privileges.
 */
export function dieWithParent(parentPid: number): void {
  armParentDeathSignal(parentPid)
  for (const name of credentialSetters) {
    const original = process[name]
    if (original === undefined) continue
    process[name] = (id) => {
      original(id)
      armParentDeathSignal(parentPid)
    }
  }
  syncBuiltinESMExports()
}

function armParentDeathSignal(parentPid: number): void {
  setParentDeathSignal('SIGKILL')
  // No signal comes if the parent has already died, or on systems other than Linux.
  if (process.ppid !== parentPid) exitImmediately(exitCodes.failed)
}
