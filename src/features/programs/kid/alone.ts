/** Has Node.js open what only this process is to have, although the program is told that it is one of a cluster. */

import cluster, { Worker } from 'node:cluster'
import { Socket as DatagramSocket } from 'node:dgram'
import { syncBuiltinESMExports } from 'node:module'
import { shareFixedUdpPorts } from './datagrams.js'

/**
 * Programs often fork a process for each core if they are the primary of a cluster, and serve if they are not. A kid must
 * serve. So tell the program that it is one of a cluster, as pm2 does. `id` is its number there. `send` gets all arguments of
 * `process.send`, and returns whether the others keep up. `leave`: the program wants to leave the cluster.
 */
export function pretendCluster(
  id: number,
  isPrimary: boolean,
  send: (...args: unknown[]) => boolean,
  leave: () => void,
): void {
  Object.assign(process, { send, connected: true, disconnect: leave })
  const own = { id, process, exitedAfterDisconnect: false }
  const ends = { kill: leave, destroy: leave, disconnect: leave }
  setRole(isPrimary)
  Reflect.set(cluster, 'worker', Object.assign(new Worker(), own, ends))
  bindAlone()
  shareFixedUdpPorts()
  syncBuiltinESMExports()
}

function setRole(isPrimary: boolean): void {
  Object.assign(cluster, { isPrimary, isMaster: isPrimary, isWorker: !isPrimary })
}

/** In a cluster, Node.js would ask the primary to listen, and there is none. */
export function asPrimary(listen: () => void): void {
  const { isPrimary } = cluster
  setRole(true)
  try {
    listen()
  } finally {
    setRole(isPrimary)
  }
}

/** The same for datagrams. A socket that is `exclusive` never asks the primary. */
function bindAlone(): void {
  const { bind } = DatagramSocket.prototype
  DatagramSocket.prototype.bind = function (this: DatagramSocket, ...args: unknown[]) {
    const callback = typeof args.at(-1) === 'function' ? args.pop() : undefined
    const [first, address] = args
    const options = typeof first === 'object' && first !== null ? first : { port: first, address }
    return Reflect.apply(bind, this, [{ ...options, exclusive: true }, callback])
  } as typeof bind
}
