/** Reads a listener's address from its descriptor, as each kid does at startup. */

import { binding, type SocketName } from '../binding.js'
import { orThrow } from '../errno.js'

/**
 * Formats a listener's address: '127.0.0.1:8000', '[::1]:80' or 'unix:/path'.
 * @throws SystemError (EBADF, ENOTSOCK)
 */
export function describeDescriptor(fd: number): string {
  const found = nameOf(fd)
  if (found.family === 'unix') return `unix:${found.path.replaceAll('\0', '@')}`
  return found.family === 'tcp6' ? `[${found.host}]:${found.port}` : `${found.host}:${found.port}`
}

/**
 * A listener's address as a path, or a host and a port.
 * @throws SystemError (EBADF, ENOTSOCK)
 */
export function placeOfDescriptor(fd: number): { path: string } | { host: string; port: number } {
  const found = nameOf(fd)
  return found.family === 'unix' ? { path: found.path } : { host: found.host, port: found.port }
}

function nameOf(fd: number): SocketName {
  return orThrow(binding.getSocketName(fd), 'getsockname', `descriptor ${fd}`)
}
