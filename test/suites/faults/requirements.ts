/** The system requirements that rows can declare, and the checks for them. */

import { spawnSync } from 'node:child_process'
import { accessSync, constants } from 'node:fs'
import { release } from 'node:os'
import { noOtherUser } from '../../integration/process/another-user.js'
import { findProgram } from '../../support/harness/peers.js'
import { isUnconfinedRoot } from '../../support/runner/pid-namespace.mjs'
import { canCreateCgroups } from './cgroups.js'

const requirementChecks = {
  root: () => process.getuid?.() === 0,
  'kids of another user': () => noOtherUser === false,
  strace: () => findProgram('strace') !== undefined && canTrace(),
  prlimit: () => findProgram('prlimit') !== undefined,
  faketime: () => findProgram('faketime') !== undefined,
  taskset: () => findProgram('taskset') !== undefined,
  python3: () => findProgram('python3') !== undefined,
  setpriv: () => findProgram('setpriv') !== undefined,
  'memory groups': () => canCreateCgroups('memory'),
  'process groups': () => canCreateCgroups('pids'),
  /** Since Linux 6.16, sockets can refuse file descriptors (SO_PASSRIGHTS). */
  'guarded pipes': () => {
    const [major = 0, minor = 0] = release()
      .split('.')
      .map((part) => Number.parseInt(part, 10))
    return major > 6 || (major === 6 && minor >= 16)
  },
  openssl: () => findProgram('openssl') !== undefined,
  perl: () => findProgram('perl') !== undefined,
  /** The kernel lets us choose the next pid. */
  'next pid': () => isWritable('/proc/sys/kernel/ns_last_pid'),
} satisfies Record<string, () => boolean>

export type Requirement = keyof typeof requirementChecks

const cache = new Map<Requirement, boolean>()

const rootRequirements: readonly Requirement[] = ['root', 'kids of another user']

/** Returns the requirements that this machine does not meet. */
export function missingRequirements(needs: readonly Requirement[] = []): string[] {
  if (needs.some((need) => rootRequirements.includes(need)) && isUnconfinedRoot())
    return ['a PID namespace']
  return needs.filter((need) => {
    if (!cache.has(need)) cache.set(need, requirementChecks[need]())
    return cache.get(need) === false
  })
}

/** In some containers strace is installed but ptrace is forbidden. */
function canTrace(): boolean {
  return spawnSync('strace', ['-o', '/dev/null', 'true']).status === 0
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK)
    return true
  } catch {
    return false
  }
}
