/** The system requirements that rows can declare, and the checks for them. */

import { spawnSync } from 'node:child_process'
import { accessSync, constants } from 'node:fs'
import { release } from 'node:os'
import { noOtherUser } from '../process/another-user.js'
import { findPeer } from '../process/peers.js'
import { hasGroups } from './control-group.js'

const checks = {
  root: () => process.getuid?.() === 0,
  'kids of another user': () => noOtherUser === false,
  strace: () => findPeer('strace') !== undefined && traces(),
  prlimit: () => findPeer('prlimit') !== undefined,
  faketime: () => findPeer('faketime') !== undefined,
  taskset: () => findPeer('taskset') !== undefined,
  python3: () => findPeer('python3') !== undefined,
  setpriv: () => findPeer('setpriv') !== undefined,
  'memory groups': () => hasGroups('memory'),
  'process groups': () => hasGroups('pids'),
  /** Since Linux 6.16, sockets can refuse file descriptors (SO_PASSRIGHTS). */
  'guarded pipes': () => {
    const [major = 0, minor = 0] = release()
      .split('.')
      .map((part) => Number.parseInt(part, 10))
    return major > 6 || (major === 6 && minor >= 16)
  },
  openssl: () => findPeer('openssl') !== undefined,
  perl: () => findPeer('perl') !== undefined,
  /** The kernel lets us choose the next pid. */
  'next pid': () => writable('/proc/sys/kernel/ns_last_pid'),
} satisfies Record<string, () => boolean>

export type Need = keyof typeof checks

const known = new Map<Need, boolean>()

/** Returns the requirements that this machine does not meet. */
export function missing(needs: readonly Need[] = []): string[] {
  return needs.filter((need) => {
    if (!known.has(need)) known.set(need, checks[need]())
    return known.get(need) === false
  })
}

/** In some containers strace is installed but ptrace is forbidden. */
function traces(): boolean {
  return spawnSync('strace', ['-o', '/dev/null', 'true']).status === 0
}

function writable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK)
    return true
  } catch {
    return false
  }
}
