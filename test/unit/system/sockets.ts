/** Listeners, clients and pipes that are closed at the end of a test. */

import type { Socket } from 'node:net'
import { join } from 'node:path'
import type { Test } from 'tap'
import { accept, close, openPipe } from '../../../src/system/descriptors.js'
import {
  backlogLength,
  closeListener,
  type Listener,
} from '../../../src/system/sockets/listeners.js'
import { openListener } from '../../../src/system/sockets/open-listener.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { connectClient, until } from './observe.js'

type Address = Parameters<typeof openListener>[0]

export const anyPort = { kind: 'tcp', name: 'web', host: '127.0.0.1', port: 0 } as const

export const anyPath = (t: Test) =>
  ({ kind: 'unix', name: 'local', path: join(shortTempDirectory(t), 's') }) as const

export async function openTestListener(
  t: Test,
  address: Address = anyPort,
  backlog = 8,
): Promise<Listener> {
  const listener = await openListener(address, backlog)
  t.teardown(() => closeListener(listener))
  return listener
}

export function portOf({ address }: Listener): number {
  if (address.kind !== 'tcp') throw new Error('not TCP')
  return address.port
}

/** Connects a client and waits until it is in the listener's backlog. */
export async function connectQueued(
  t: Test,
  listener: Listener,
  at = listener.address,
): Promise<Socket> {
  const before = backlogLength(listener)
  const socket = await connectClient(at)
  t.teardown(() => socket.destroy())
  await until(() => backlogLength(listener) === (listener.depthKnown ? before + 1 : 1))
  return socket
}

/** Returns an accepted descriptor, which the caller must close, and its client. */
export async function acceptConnection(t: Test, address: Address = anyPort) {
  const listener = await openTestListener(t, address)
  const clientSocket = await connectQueued(t, listener)
  return { listener, theirs: clientSocket, fd: accept(listener.fd) }
}

export function openTestPipe(t: Test): { readFd: number; writeFd: number } {
  const pipeEnds = openPipe()
  t.teardown(() => Object.values(pipeEnds).forEach(close))
  return pipeEnds
}
