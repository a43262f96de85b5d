/** Keeps the descriptors of the calling shell, such as the lock of a deploy script, from a daemon. */

import { binding } from '../../system/binding.js'
import { listFds } from '../../system/processes/proc.js'

/** How many descriptors to try if the system does not list them. */
const maxUnlistedFds = 65_536

/** A descriptor as an option names it, also after a process substitution: `--env-file <(...)`. */
const namedFdPattern = /(?:\bfd:|\/dev\/fd\/|\/proc\/self\/fd\/)(\d+)/g

/**
 * Sets FD_CLOEXEC on every descriptor above stderr that no argument or `PREFORKD_*` variable names.
 * Node.js does so at startup too, but stops at the first unused number above 15.
 */
export function closeUnnamedFdsOnExec(argv: readonly string[], env: NodeJS.ProcessEnv): void {
  const variables = Object.keys(env).filter((name) => name.startsWith('PREFORKD_'))
  const words = [...argv, ...variables.map((name) => env[name])].join(' ')
  const namedFds = [...words.matchAll(namedFdPattern)].map(([, fd]) => Number(fd))
  const listedFds = listFds('self')
  for (const fd of listedFds.length > 0 ? listedFds : Array(maxUnlistedFds).keys()) {
    // The only error is EBADF, for a number that is not open.
    if (fd > 2 && !namedFds.includes(fd)) binding.setCloseOnExec(fd)
  }
}
