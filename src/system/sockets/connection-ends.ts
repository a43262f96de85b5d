/** Asks the kernel for both addresses of an accepted connection. Used if no socket of Node.js is made from it. */

import { binding } from '../binding.js'
import { errnoName, orThrow } from '../errno.js'

export type ConnectionEnds = Exclude<ReturnType<typeof connectionEnds>, 'gone'>

/**
 * Returns both ends of a connection, or `gone` if the client has already reset it. Then its address is no longer known.
 * @throws SystemError (EBADF, ENOTSOCK)
 */
export function connectionEnds(fd: number) {
  const local = orThrow(binding.getSocketName(fd), 'getsockname', `descriptor ${fd}`)
  const remote = binding.getPeerName(fd)
  // macOS reports EINVAL.
  if (typeof remote === 'number' && ['ENOTCONN', 'EINVAL'].includes(errnoName(remote)))
    return 'gone'
  return {
    local,
    remote: orThrow(remote, 'getpeername', `descriptor ${fd}`),
    /** Only for Unix sockets, and only if the system reports it. */
    credentials: local.family === 'unix' ? peerCredentials(fd) : undefined,
  }
}

/** The process of a Unix socket's client, and its user, at the time it connected. The pid is 0 if the system does not report it. */
function peerCredentials(fd: number) {
  const found = binding.getPeerCredentials(fd)
  if (typeof found === 'number' && errnoName(found) === 'ENOTSUP') return undefined
  const [pid, uid, gid] = orThrow(found, 'reading the credentials of a client')
  return { pid, uid, gid }
}
