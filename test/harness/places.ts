/** Where servers listen: addresses as they are logged, and ports that are free. */

import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { connectTo, type Place } from '../clients/tcp.js'

/** A port on loopback. */
export function atPort(port: number): Place {
  return { kind: 'tcp', name: '', host: '127.0.0.1', port }
}

/** An address as preforkd names it. */
export function placeOf(address: string): Place {
  if (address.startsWith('unix:')) return { kind: 'unix', name: '', path: address.slice(5) }
  const [, host = '', port = ''] = /^(.*):(\d+)$/.exec(address) ?? []
  return { kind: 'tcp', name: '', host, port: Number(port) }
}

/** @throws Error if it is a Unix socket */
export function portOf(place: Place): number {
  if (place.kind === 'unix') throw new Error(`${place.path} has no port`)
  return place.port
}

/** Whether somebody listens there. */
export async function accepts(place: Place): Promise<boolean> {
  const socket = connectTo(place)
  const connected = once(socket, 'connect').then(Boolean, () => false)
  return connected.finally(() => socket.destroy())
}

/** A port that nobody has at present: this one, or any. Rejects if this one is taken. */
export async function freePort(wanted = 0): Promise<number> {
  const server = createServer().listen(wanted, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}

/** The first of so many free ports in a row, outside the range from which the system gives them to others. */
export async function freePorts(count = 1): Promise<number> {
  for (let first = 20_000 + (process.pid % 500) * 20; first < 32_000; first += count) {
    const tried = Array.from({ length: count }, (_, i) => freePort(first + i))
    if ((await Promise.allSettled(tried)).every(({ status }) => status === 'fulfilled'))
      return first
  }
  throw new Error(`no ${count} free ports in a row`)
}
