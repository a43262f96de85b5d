/** Opens loopback sockets for the lab, and reads their backlog. */

import { assertAddonLoaded, binding } from '../../../system/binding.js'
import { close } from '../../../system/descriptors.js'
import { throwIfErrno } from '../../../system/errno.js'

const loopbackHost = '127.0.0.1'

/** A TCP socket on loopback, and its port. */
interface LoopbackSocket {
  readonly fd: number
  readonly port: number
}

/**
 * Opens a non-blocking, close-on-exec TCP listener on loopback. Port 0 picks a free port.
 * @throws SystemError: ENOPROTOOPT without SO_REUSEPORT support, EADDRINUSE, EMFILE, or if the
 * addon fails to load
 */
export function listenOnLoopback(
  port: number,
  backlog: number,
  { reusePort }: { readonly reusePort: boolean },
): LoopbackSocket {
  return bindSocket(port, reusePort, (fd) => throwIfErrno(binding.listen(fd, backlog), 'listen'))
}

/**
 * Reserves a port for other SO_REUSEPORT listeners, by binding a socket without listening.
 * @throws SystemError
 */
export function reservePort(): LoopbackSocket {
  return bindSocket(0, true, () => {})
}

function bindSocket(
  port: number,
  reusePort: boolean,
  afterBind: (fd: number) => void,
): LoopbackSocket {
  assertAddonLoaded()
  const fd = throwIfErrno(binding.socket(4), 'socket')
  try {
    if (reusePort) throwIfErrno(binding.setOption(fd, 'SO_REUSEPORT', 1), 'setting SO_REUSEPORT')
    throwIfErrno(binding.bindTcp(fd, loopbackHost, port), 'binding a socket on loopback')
    afterBind(fd)
    return { fd, port: throwIfErrno(binding.getSocketName(fd), 'getsockname').port }
  } catch (error) {
    close(fd)
    throw error
  }
}

/**
 * The number of connections in a TCP listener's backlog, or a negated errno. Linux only. Never
 * throws.
 */
export function queueDepth(listenerFd: number): number {
  return binding.queueDepth(listenerFd)
}
