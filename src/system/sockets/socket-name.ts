/** Reads a listener's address from its descriptor, as each kid does at startup. */

import { binding, type SocketName } from '../binding.js'
import { throwIfErrno } from '../errno.js'

/**
 * Formats a listener's address: '127.0.0.1:8000', '[::1]:80' or 'unix:/path'.
 * @throws SystemError (EBADF, ENOTSOCK)
 */
export function describeDescriptor(fd: number): string {
  const name = getSocketName(fd)
  if (name.family === 'unix') return `unix:${name.path.replaceAll('\0', '@')}`
  return name.family === 'tcp6' ? `[${name.host}]:${name.port}` : `${name.host}:${name.port}`
}

/**
 * A listener's address as a path, or a host and a port.
 * @throws SystemError (EBADF, ENOTSOCK)
 */
export function addressOfDescriptor(fd: number): { path: string } | { host: string; port: number } {
  const name = getSocketName(fd)
  return name.family === 'unix' ? { path: name.path } : { host: name.host, port: name.port }
}

function getSocketName(fd: number): SocketName {
  return throwIfErrno(binding.getSocketName(fd), 'getsockname', `descriptor ${fd}`)
}
