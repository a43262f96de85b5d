/**
 * Test helper that accepts like a kid, but in the test process, and serves each connection with a
 * socket handler.
 */

import type { Test } from 'tap'
import { TcpConnection } from '../../../../src/features/serving/handlers/tcp-connection.js'
import type { HalfOpen } from '../../../../src/features/serving/sockets/connection-socket.js'
import type { ConnectionEvents } from '../../../../src/kid/runtime/contract.js'
import type { Handler, Kid } from '../../../../src/kid/runtime/handler/handler.js'
import type { ListenAddress } from '../../../../src/options/listen-address.js'
import { accept } from '../../../../src/system/descriptors.js'
import { closeListener } from '../../../../src/system/sockets/listeners.js'
import { openListener } from '../../../../src/system/sockets/open-listener.js'
import { FdWatcher } from '../../../../src/system/watch.js'

export interface TestAcceptor {
  /** The listener's address. */
  readonly address: { readonly port?: number; readonly path?: string }
  /** Connections in the order of their arrival. */
  readonly connections: TcpConnection[]
  /** Messages logged at debug level. */
  readonly debugLog: string[]
}

export interface AcceptingOptions {
  readonly kid: (fd: number) => Kid
  readonly handler: Handler
  readonly halfOpen: HalfOpen
  /** Creates the event callbacks for each connection. */
  readonly createEvents: () => ConnectionEvents
}

/** Deduplicates events as the kid does: each is passed on once, and `closed` implies `complete`. */
function deduplicateEvents(events: ConnectionEvents): ConnectionEvents {
  let isComplete = false
  let hasClosed = false
  const completeOnce = () => {
    if (!isComplete) events.complete()
    isComplete = true
  }
  const onClosed = () => {
    completeOnce()
    if (!hasClosed) events.closed()
    hasClosed = true
  }
  return { complete: completeOnce, closed: onClosed, clientGone: () => events.clientGone() }
}

/** Listens until the test ends. */
export async function startAccepting(
  t: Test,
  listenAddress: ListenAddress,
  { kid, handler, halfOpen, createEvents }: AcceptingOptions,
): Promise<TestAcceptor> {
  const listener = await openListener(listenAddress, 64)
  const connections: TcpConnection[] = []
  const debugLog: string[] = []
  const watch = new FdWatcher(listener.fd, () => {
    const fd = accept(listener.fd)
    if (fd < 0) return
    const connection = new TcpConnection(fd, kid(fd), {
      handler,
      halfOpen,
      warnOfLoss: () => {},
      logDebug: (_kid, _event, message) => void debugLog.push(message),
    })
    connections.push(connection)
    connection.start(deduplicateEvents(createEvents()))
  })
  watch.start()
  watch.unref()
  t.teardown(() => {
    watch.close()
    closeListener(listener)
  })
  return { address: listener.address as { port: number }, connections, debugLog }
}
