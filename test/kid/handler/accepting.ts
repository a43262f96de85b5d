/**
 * Test helper that accepts like a kid, but in the test process, and serves each connection with a
 * socket handler.
 */

import type { Test } from 'tap'
import {
  type HalfOpen,
  SocketConnection,
} from '../../../src/features/handlers/sockets/socket-connection.js'
import type { HeldEvents } from '../../../src/kid/kernel/contract.js'
import type { Handler, Kid } from '../../../src/kid/kernel/handler/handler.js'
import type { ListenAddress } from '../../../src/options/listen-address.js'
import { accept } from '../../../src/system/descriptors.js'
import { closeListener } from '../../../src/system/sockets/listeners.js'
import { openListener } from '../../../src/system/sockets/new-listener.js'
import { Watch } from '../../../src/system/watch.js'

export interface Accepting {
  /** The listener's address. */
  readonly address: { readonly port?: number; readonly path?: string }
  /** Connections in the order of their arrival. */
  readonly connections: SocketConnection[]
  /** Messages logged at debug level. */
  readonly told: string[]
}

export interface AcceptingOptions {
  readonly kid: (fd: number) => Kid
  readonly handler: Handler
  readonly halfOpen: HalfOpen
  /** Creates the event callbacks for each connection. */
  readonly ears: () => HeldEvents
}

/** Deduplicates events as the kid does: each is passed on once, and `closed` implies `complete`. */
function asKid(told: HeldEvents): HeldEvents {
  let isComplete = false
  let hasClosed = false
  const complete = () => {
    if (!isComplete) told.complete()
    isComplete = true
  }
  const closed = () => {
    complete()
    if (!hasClosed) told.closed()
    hasClosed = true
  }
  return { complete, closed, clientGone: () => told.clientGone() }
}

/** Listens until the test ends. */
export async function startAccepting(
  t: Test,
  where: ListenAddress,
  { kid, handler, halfOpen, ears }: AcceptingOptions,
): Promise<Accepting> {
  const listener = await openListener(where, 64)
  const connections: SocketConnection[] = []
  const told: string[] = []
  const watch = new Watch(listener.fd, () => {
    const fd = accept(listener.fd)
    if (fd < 0) return
    const connection = new SocketConnection(fd, kid(fd), {
      handler,
      halfOpen,
      tell: (_, what) => void told.push(what),
    })
    connections.push(connection)
    connection.start(asKid(ears()))
  })
  watch.start()
  watch.unref()
  t.teardown(() => {
    watch.close()
    closeListener(listener)
  })
  return { address: listener.address as { port: number }, connections, told }
}
