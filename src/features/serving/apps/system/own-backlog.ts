/** Fails the connections from this process to its own listeners while nobody accepts on them. */

import { Socket } from 'node:net'
import { constants } from 'node:os'
import { binding, type SocketName } from '../../../../system/binding.js'
import { resetOnClose } from '../../../../system/descriptors.js'
import { unmapIPv4 } from '../../../../system/sockets/client-name.js'
import { readTcpConnections } from '../../../../system/sockets/tcp-listeners.js'
import type { ListenerAddress } from '../kid/listener-claims.js'

/** Does what closing the listeners would do to these open sockets, and to all future ones. */
export function failCallsToSelf(
  sockets: readonly Socket[],
  listeners: readonly ListenerAddress[],
): void {
  refuseNewCalls(() => listeners)
  for (const socket of sockets) {
    const fd = fdOf(socket)
    if (socket.connecting || socket.bytesRead > 0) continue
    // An end that was served and closed has no owner either, but it has sent data or a FIN.
    if (!listeners.some((each) => isInTcpBacklog(fd, each)) || binding.pollIn(fd) !== 0) continue
    resetOnClose(fd)
    socket.destroy(createError('read', 'ECONNRESET'))
  }
}

/**
 * Holds back the event `connect`, so that nothing is sent. The next kid would serve a request in
 * the backlog even after a reset, and so each retry of a call that has failed. Returns a function
 * that removes the patch, which every event of every socket passes.
 */
export function refuseNewCalls(getListeners: () => readonly ListenerAddress[]): () => void {
  const { prototype } = Socket
  const ownEmit = Object.hasOwn(prototype, 'emit') ? prototype.emit : undefined
  const refusedSockets = new WeakSet<Socket>()
  function emitUnlessRefused(this: Socket, ...args: unknown[]): boolean {
    // Node.js emits it right after `connect`.
    if (args[0] === 'ready' && refusedSockets.delete(this)) return false
    // Looked up each time, because node:domain replaces the inherited method when it is loaded.
    const emit = ownEmit ?? Object.getPrototypeOf(prototype).emit
    const remote = args[0] === 'connect' ? binding.getPeerName(fdOf(this)) : -1
    if (typeof remote === 'number') return Reflect.apply(emit, this, args)
    const { family, path, host, port } = remote
    // Not only in the backlog: with the option `listen`, a kid without a server accepts too.
    const isOwn = getListeners().some((each) =>
      family === 'unix' ? each.path === path : findServerEnd(fdOf(this), each) !== undefined,
    )
    if (!isOwn) return Reflect.apply(emit, this, args)
    const target = family === 'unix' ? { address: path } : { address: host, port }
    this.destroy(createError('connect', 'ECONNREFUSED', target))
    refusedSockets.add(this)
    return false
  }
  prototype.emit = emitUnlessRefused
  return () => {
    // A library has wrapped it meanwhile.
    if (prototype.emit !== emitUnlessRefused) return
    if (ownEmit === undefined) Reflect.deleteProperty(prototype, 'emit')
    else prototype.emit = ownEmit
  }
}

function isInTcpBacklog(fd: number, listener: ListenerAddress): boolean {
  return findServerEnd(fd, listener)?.inode === 0
}

/** The other end of a TCP connection to this listener. Undefined except on Linux. */
function findServerEnd(fd: number, { host, port }: ListenerAddress): { inode: number } | undefined {
  const [local, remote] = [binding.getSocketName(fd), binding.getPeerName(fd)]
  if (typeof local === 'number' || typeof remote === 'number') return undefined
  if (host === undefined || remote.port !== port) return undefined
  if (!['::', '0.0.0.0', unmapIPv4(remote.host)].includes(unmapIPv4(host))) return undefined
  // The table has no such end if the peer is another machine, or a listener of the other family.
  const [address, peerAddress] = [remote, local].map((end) => formatAsSeenBy(host, end))
  return readTcpConnections(port).find(
    (end) => end.address === address && end.peerAddress === peerAddress,
  )
}

/** Spells an end as `readTcpConnections` does. An IPv6 listener maps IPv4 addresses. */
function formatAsSeenBy(listenerHost: string, end: SocketName): string {
  const host = unmapIPv4(end.host).replace(/%.*/, '')
  if (!listenerHost.includes(':')) return `${host}:${end.port}`
  const { hostname } = new URL(`http://[${host.includes(':') ? host : `::ffff:${host}`}]`)
  return `${hostname}:${end.port}`
}

function fdOf(socket: Socket): number {
  return Reflect.get(socket, '_handle')?.fd ?? -1
}

/** Creates the error that Node.js would. */
function createError(syscall: string, code: 'ECONNRESET' | 'ECONNREFUSED', target = {}): Error {
  const text = `${syscall} ${code} ${Object.values(target).join(':')}`.trim()
  return Object.assign(new Error(text), { errno: -constants.errno[code], code, syscall }, target)
}
