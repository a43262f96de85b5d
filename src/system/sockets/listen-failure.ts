/** Turns a failure to listen into a one-line error with the address, the cause and a remedy. */

import { ListenError } from '../../common/errors.js'
import {
  formatListenAddress,
  type ListenAddress,
  type SocketAddress,
} from '../../options/listen-address.js'
import { findPreforkdOnPort } from './port-holder.js'

type MessagesByErrno<Kind> = (
  address: Extract<ListenAddress, { kind: Kind }>,
) => Record<string, string>

/** sun_path has 108 bytes on Linux and 104 elsewhere, including the trailing NUL. */
const maxPathBytes = process.platform === 'linux' ? 107 : 103

const tcpMessages: MessagesByErrno<'tcp'> = ({ host, port }) => ({
  EADDRINUSE: 'another socket already listens there; stop its server or choose another port',
  EACCES: `port ${port} is privileged; start as root, grant CAP_NET_BIND_SERVICE, or choose port 1024 or higher`,
  EPERM: 'permission denied; check the firewall or sandbox rules',
  EADDRNOTAVAIL: `this machine has no address ${host}; use one of its own, or :${port} for all interfaces`,
  EAFNOSUPPORT: `this machine does not support ${host.includes(':') ? 'IPv6' : 'IPv4'}; use the other address family`,
  EINVAL: `scoped addresses (%eth0) are not supported; omit the scope, or use :${port} for all interfaces`,
  ENOTFOUND: `cannot resolve the host name ${host}; check its spelling or use an IP address`,
  EAI_AGAIN: `the DNS server did not respond for ${host}; try again or use an IP address`,
})

const unixMessages: MessagesByErrno<'unix'> = ({ path }) => ({
  EADDRINUSE: 'another process has just taken the path; stop it or choose another path',
  EACCES:
    'no permission to write to its directory; change its mode or owner, or choose another path',
  EPERM: 'no permission to replace this path; change its owner, or choose another path',
  EROFS: 'the file system is read-only; choose another path',
  ENOENT: 'its directory does not exist; create it first',
  ENOTDIR: 'a part of the path is not a directory; choose another path',
  ENOSPC: 'the file system is full; free some space or choose another path',
  ENAMETOOLONG: `the path is ${Buffer.byteLength(path)} bytes long, but the limit for a socket is ${maxPathBytes}; choose a shorter one`,
})

const commonMessages: Record<string, string> = {
  EMFILE: 'this process has too many open files; raise its limit (ulimit -n)',
  ENFILE: 'the system has too many open files; raise its limit or stop other processes',
  ENOBUFS: 'the system is low on memory; stop other processes or try again',
  ENOMEM: 'the system is low on memory; stop other processes or try again',
}

/** Creates a ListenError that names the address and the reason. */
export function createListenError(
  address: ListenAddress,
  reason: string,
  cause?: unknown,
): ListenError {
  const message = `cannot listen on ${formatListenAddress(address)}: ${reason}`
  return new ListenError(message, cause === undefined ? {} : { cause })
}

/**
 * Wraps a caught error in a ListenError.
 * @param call the operation, which the message names if the errno is an unusual one
 */
export function toListenError(address: SocketAddress, call: string, caught: unknown): ListenError {
  if (caught instanceof ListenError) return caught
  const code = (caught as NodeJS.ErrnoException).code ?? 'an unknown error'
  const isPortTaken = address.kind === 'tcp' && code === 'EADDRINUSE'
  const holderPid = isPortTaken ? findPreforkdOnPort(address.port, address.host) : undefined
  if (holderPid !== undefined) {
    const reason = `another preforkd already listens there, pid ${holderPid}; run \`preforkd stop\`, or choose another port`
    return createListenError(address, reason, caught)
  }
  const messages = address.kind === 'tcp' ? tcpMessages(address) : unixMessages(address)
  const reason =
    messages[code] ??
    commonMessages[code] ??
    `${call} failed with ${code}; see the system's manual for this error`
  return createListenError(address, reason, caught)
}
