/**
 * Makes an app look like a node:cluster worker, while Node.js still opens its private sockets
 * locally.
 */

import cluster, { Worker } from 'node:cluster'
import { Socket as DatagramSocket } from 'node:dgram'
import { syncBuiltinESMExports } from 'node:module'
import type { Server } from 'node:net'
import { getUdpState, shareFixedUdpPorts } from './shared-udp-ports.js'

/**
 * Many apps fork one worker per CPU if they are the cluster primary, and serve only if they are
 * not. A kid must serve, so it poses as worker `id`, as under pm2. `send` implements `process.send`
 * and returns false on backpressure. `disconnect` is called when the app disconnects from the
 * cluster.
 */
export function emulateClusterWorker(
  id: number,
  isPrimary: boolean,
  send: (...args: unknown[]) => boolean,
  disconnect: () => void,
): void {
  Object.assign(process, { send, connected: true, disconnect })
  const workerFields = { id, process, exitedAfterDisconnect: false }
  const workerMethods = { kill: disconnect, destroy: disconnect, disconnect }
  setRole(isPrimary)
  if (!isPrimary) Reflect.set(cluster, '_getServer', openLocally)
  Reflect.set(cluster, 'worker', Object.assign(new Worker(), workerFields, workerMethods))
  forceExclusiveUdpBind()
  shareFixedUdpPorts()
  syncBuiltinESMExports()
}

function setRole(isPrimary: boolean): void {
  Object.assign(cluster, { isPrimary, isMaster: isPrimary, isWorker: !isPrimary })
}

/** What node:net and node:dgram ask a primary for. */
type ServerQuery = Record<'addressType' | 'backlog' | 'fd' | 'flags', unknown> & {
  address: string
  port: number
}

/**
 * Completes a `listen()` or `bind()` that a preloaded module began before our patches. If its DNS
 * lookup ends afterwards, Node.js finds itself in a worker, and calls `cluster._getServer`.
 */
function openLocally(owner: Server | DatagramSocket, query: ServerQuery): void {
  const { address, port, addressType, backlog, fd, flags } = query
  if (owner instanceof DatagramSocket) {
    // `bind()` throws unless the state is BIND_STATE_UNBOUND again.
    Object.assign(getUdpState(owner) ?? {}, { bindState: 0 })
    owner.bind({ address, port })
  } else Reflect.get(owner, '_listen2').call(owner, address, port, addressType, backlog, fd, flags)
}

/** Runs `listen` as the primary. A worker would ask the primary to listen, and there is none. */
export function runAsPrimary(listen: () => void): void {
  const { isPrimary } = cluster
  setRole(true)
  try {
    listen()
  } finally {
    setRole(isPrimary)
  }
}

/** Makes every UDP bind `exclusive`, so that it never asks the primary either. */
function forceExclusiveUdpBind(): void {
  const { bind } = DatagramSocket.prototype
  DatagramSocket.prototype.bind = function (this: DatagramSocket, ...args: unknown[]) {
    const callback = typeof args.at(-1) === 'function' ? args.pop() : undefined
    const [first, address] = args
    const options = typeof first === 'object' && first !== null ? first : { port: first, address }
    return Reflect.apply(bind, this, [{ ...options, exclusive: true }, callback])
  } as typeof bind
}
