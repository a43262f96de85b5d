/** Reads the local and remote address of an accepted descriptor that has no `net.Socket`. */

import { binding } from '../binding.js'
import { errnoName, throwIfErrno } from '../errno.js'
import { hasFacility } from '../facilities.js'

export type ConnectionEndpoints = Exclude<ReturnType<typeof readConnectionEndpoints>, 'gone'>

/**
 * Returns both addresses, or `gone` if the client has reset the connection and its address is lost.
 * @throws SystemError (EBADF, ENOTSOCK)
 */
export function readConnectionEndpoints(fd: number) {
  const local = throwIfErrno(binding.getSocketName(fd), 'getsockname', `descriptor ${fd}`)
  const remote = binding.getPeerName(fd)
  // macOS reports EINVAL.
  if (typeof remote === 'number' && ['ENOTCONN', 'EINVAL'].includes(errnoName(remote)))
    return 'gone'
  return {
    local,
    remote: throwIfErrno(remote, 'getpeername', `descriptor ${fd}`),
    /** Only for Unix sockets, and only if the system reports it. */
    credentials: local.family === 'unix' ? peerCredentials(fd) : undefined,
  }
}

/**
 * The IP address of the peer, which a Unix socket does not have. Returns `gone` if the system
 * cannot tell, as after a reset. Never throws.
 */
export function readPeerAddress(fd: number): { readonly address: string | undefined } | 'gone' {
  const peer = binding.getPeerName(fd)
  if (typeof peer === 'number') return 'gone'
  return { address: peer.family === 'unix' ? undefined : peer.host }
}

/**
 * The pid, uid and gid of a Unix socket's peer at connect time. The pid is 0 if the system does
 * not report it.
 */
export function peerCredentials(fd: number) {
  if (!hasFacility('peerCredentials')) return undefined
  const result = binding.getPeerCredentials(fd)
  if (typeof result === 'number' && errnoName(result) === 'ENOTSUP') return undefined
  const [pid, uid, gid] = throwIfErrno(result, 'reading the credentials of a client')
  return { pid, uid, gid }
}
