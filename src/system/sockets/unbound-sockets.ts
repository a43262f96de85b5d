/**
 * A pool of unbound sockets that kids inherit. When the parent later binds one and listens, every
 * kid has the listener without descriptor passing.
 */

import { binding } from '../binding.js'
import { close } from '../descriptors.js'
import { negatedErrno } from '../errno.js'
import { descriptorLimit } from '../processes/descriptor-limits.js'

/** IPv4, IPv6, or Unix. */
export type AddressFamily = 4 | 6 | 1

/** Supplies the socket for a new listener. */
export interface SocketSource {
  /** Returns a descriptor or a negated errno. */
  open(family: AddressFamily): number
  /** Takes back a socket on which bind or listen failed. */
  takeBack(fd: number): void
}

/** Creates a new socket for each listener. */
export const freshSocketSource: SocketSource = {
  open: (family) => binding.socket(family),
  takeBack: close,
}

interface UnboundSocket {
  readonly id: number
  readonly family: AddressFamily
  readonly fd: number
}

/**
 * The number of sockets per family. A running kid cannot get more, because descriptors are never
 * passed. Each costs a descriptor in the parent and in every kid, so a low RLIMIT_NOFILE gives
 * fewer.
 */
export function maxSharedListeners(family: AddressFamily, limit = descriptorLimit()): number {
  const forTcp = Math.min(256, Math.floor(limit / 32))
  return Math.max(12, family === 1 ? Math.floor(forTcp / 4) : forTcp)
}

/**
 * Makes room for `count` more descriptors in one step. Linux doubles the table whenever it is full,
 * and in a process with threads each doubling waits for an RCU grace period of about 10 ms.
 */
function growDescriptorTable(count: number): void {
  const fd = binding.socket(1)
  if (fd < 0) return
  const highFd = binding.duplicate(fd, fd + count)
  if (highFd >= 0) close(highFd)
  close(fd)
}

export class UnboundSockets implements SocketSource {
  #freeSockets: readonly UnboundSocket[]

  /** Sockets that cannot be opened are left out. */
  constructor() {
    const families = ([6, 4, 1] as const).flatMap((family) =>
      new Array<AddressFamily>(maxSharedListeners(family)).fill(family),
    )
    growDescriptorTable(families.length)
    this.#freeSockets = families
      .map((family, id) => ({ id, family, fd: binding.socket(family) }))
      .filter(({ fd }) => fd >= 0)
  }

  /** The sockets that a new kid inherits. */
  get freeSockets(): readonly UnboundSocket[] {
    return this.#freeSockets
  }

  open(family: AddressFamily): number {
    return (
      this.#freeSockets.find((socket) => socket.family === family)?.fd ?? negatedErrno('ENOBUFS')
    )
  }

  takeBack(fd: number): void {
    const name = binding.getSocketName(fd)
    const isUnbound =
      typeof name !== 'number' && (name.family === 'unix' ? name.path === '' : name.port === 0)
    if (isUnbound) return
    this.takeBoundSocket(fd)
    close(fd)
  }

  /**
   * Removes a socket that has become a listener. Returns its id, or undefined if it is not in the
   * pool.
   */
  takeBoundSocket(fd: number): number | undefined {
    const takenSocket = this.#freeSockets.find((socket) => socket.fd === fd)
    this.#freeSockets = this.#freeSockets.filter((socket) => socket !== takenSocket)
    return takenSocket?.id
  }

  close(): void {
    for (const { fd } of this.#freeSockets) close(fd)
    this.#freeSockets = []
  }
}
