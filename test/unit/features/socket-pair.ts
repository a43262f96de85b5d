/** Connected sockets within the test process. Data is readable as soon as it is written. */

import { Socket } from 'node:net'
import type { Test } from 'tap'
import { openSocketPair } from '../../../src/system/descriptors.js'

/** A socket that collects all it receives in `text`, as latin1. */
export type Peer = Socket & { text: string }

/** Wraps a descriptor in a socket that is destroyed after the test. */
export function openSocket(t: Test, fd: number): Socket {
  const socket = new Socket({ fd, readable: true, writable: true, allowHalfOpen: true })
  t.teardown(() => void socket.destroy())
  return Object.assign(socket, { descriptor: fd }).on('error', () => {})
}

/** Wraps a descriptor in a peer, which closes when the other side does. */
export function openPeer(t: Test, fd: number): Peer {
  const peer = Object.assign(openSocket(t, fd), { text: '', allowHalfOpen: false })
  return peer.on('data', (chunk: Buffer) => {
    peer.text += chunk.toString('latin1')
  })
}

/** A socket for the code under test, and the peer at its other end. */
export function connectPair(t: Test): { socket: Socket; peer: Peer } {
  const [ours, theirs] = openSocketPair()
  return { socket: openSocket(t, ours), peer: openPeer(t, theirs) }
}
