/** Listeners, clients and pipes that are closed at the end of a test. */

import type { Socket } from 'node:net'
import { join } from 'node:path'
import type { Test } from 'tap'
import { accept, close, openPipe } from '../../src/system/descriptors.js'
import { closeListener, type Listener, waiting } from '../../src/system/sockets/listeners.js'
import { openListener } from '../../src/system/sockets/new-listener.js'
import { shortDirectory } from '../harness/places.js'
import { client, until } from './observe.js'

type Place = Parameters<typeof openListener>[0]

export const anyPort = { kind: 'tcp', name: 'web', host: '127.0.0.1', port: 0 } as const

export const anyPath = (t: Test) =>
  ({ kind: 'unix', name: 'local', path: join(shortDirectory(t), 's') }) as const

export async function listening(t: Test, where: Place = anyPort, backlog = 8): Promise<Listener> {
  const listener = await openListener(where, backlog)
  t.teardown(() => closeListener(listener))
  return listener
}

export function portOf({ address }: Listener): number {
  if (address.kind !== 'tcp') throw new Error('not TCP')
  return address.port
}

/** Connects a client and waits until it is in the listener's backlog. */
export async function queued(t: Test, listener: Listener, at = listener.address): Promise<Socket> {
  const before = waiting(listener)
  const socket = await client(at)
  t.teardown(() => socket.destroy())
  await until(() => waiting(listener) === (listener.depthKnown ? before + 1 : 1))
  return socket
}

/** Returns an accepted descriptor, which the caller must close, and its client. */
export async function connection(t: Test, where: Place = anyPort) {
  const listener = await listening(t, where)
  const theirs = await queued(t, listener)
  return { listener, theirs, fd: accept(listener.fd) }
}

export function pipe(t: Test): { readFd: number; writeFd: number } {
  const ends = openPipe()
  t.teardown(() => Object.values(ends).forEach(close))
  return ends
}
