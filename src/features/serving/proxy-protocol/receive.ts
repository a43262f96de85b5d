/** Reads the PROXY header from a socket before the handler runs (option `proxyProtocol`). */

import { Socket } from 'node:net'
import { setReadTimeout } from '../../../kid/runtime/handler/after-poll.js'
import { runAtPollEnd } from '../../../kid/runtime/loop/poll-end.js'
import { isTrustedPeer, type TrustedProxies } from '../../../options/trusted-networks.js'
import { close, tryDuplicate } from '../../../system/descriptors.js'
import { FdWatcher } from '../../../system/watch.js'
import { streamHandleOf, suspendReading } from '../sockets/suspend-reading.js'
import { closedEarlyReason, hasSentData, ProxyHeaderReader } from './header-reader.js'
import type { ProxiedAddresses } from './parse.js'

/**
 * How long a proxy may take to send its header. The specification asks for at least 3 s, to allow
 * for a retransmission.
 */
export const headerTimeoutMs = 5_000

/**
 * Consumes exactly the header of a new connection, and sets the socket's `remoteAddress`,
 * `remotePort`, `remoteFamily` and their `local` counterparts from it. Readers, including the HTTP
 * parser, never see the header, and `bytesRead` excludes it. Call it before the socket has read.
 *
 * Resolves with `ok`, or with a log message that explains why the socket was destroyed: an
 * untrusted peer, an invalid header, a timeout or an early close. `mayBeHealthCheck` is set if the
 * peer may only have connected and closed. Never rejects. Leaves an `error` listener on the socket.
 */
export async function receiveProxyHeader(
  socket: Socket,
  trustedProxies: TrustedProxies,
  timeoutMs = headerTimeoutMs,
): Promise<'ok' | { readonly message: string; readonly mayBeHealthCheck: boolean }> {
  const peer = socket.remoteAddress ?? 'a client'
  // Never removed, because the handler adds its own listener only later.
  socket.on('error', () => {})
  const refuse = (reason: string, mayBeHealthCheck = reason === closedEarlyReason) => {
    socket.destroy()
    return { message: `the connection of ${peer} was closed: ${reason}`, mayBeHealthCheck }
  }
  const handle = streamHandleOf(socket)
  // After a reset, as in HAProxy's health check, the kernel no longer names the peer. Only a Unix
  // socket lacks the local address too.
  const wasReset = socket.remoteAddress === undefined && socket.localAddress !== undefined
  if (handle === null || wasReset) return refuse(closedEarlyReason)
  if (!isTrustedPeer(trustedProxies, socket))
    return refuse('it is not in trustedProxies', !hasSentData(handle.fd))
  const reader = new ProxyHeaderReader(handle.fd)
  // The header has nearly always arrived by now.
  let result = reader.read()
  if (result === 'more') result = await waitForHeader(socket, handle.fd, reader, timeoutMs)
  if ('refusal' in result) return refuse(result.refusal)
  applyProxiedAddresses(socket, result.addresses)
  shareAddressesWithTlsSockets()
  return 'ok'
}

type HeaderOutcome = Exclude<ReturnType<ProxyHeaderReader['read']>, 'more'>

/** Keeps Node.js from reading meanwhile, because it would take all that has arrived. */
function waitForHeader(
  socket: Socket,
  fd: number,
  reader: ProxyHeaderReader,
  timeoutMs: number,
): Promise<HeaderOutcome> {
  const resumeReading = suspendReading(socket)
  return new Promise((resolve) => {
    const settle = (outcome: HeaderOutcome) => {
      cancelTimeout()
      stopWatching()
      socket.off('close', check)
      resumeReading()
      resolve(outcome)
    }
    const check = () => {
      // The descriptor of a destroyed socket may have been reused.
      const result = socket.destroyed ? { refusal: closedEarlyReason } : reader.read()
      if (result !== 'more') settle(result)
    }
    const stopWatching = watchReadable(fd, check)
    const cancelTimeout = setReadTimeout(() => {
      settle({ refusal: `its PROXY header was not complete within ${timeoutMs} ms` })
    }, timeoutMs)
    socket.on('close', check)
  })
}

/** How often a header is checked if the kid has no descriptor to spare. */
const pollIntervalMs = 10

/**
 * Watches a copy of the descriptor, because Node.js may close its own at any time, and a watch must
 * be closed first. Returns the function that stops it.
 */
function watchReadable(fd: number, onReadable: () => void): () => void {
  const copy = tryDuplicate(fd)
  if (copy < 0) {
    let isStopped = false
    const timer = setInterval(runAtPollEnd, pollIntervalMs, () => isStopped || onReadable())
    return () => {
      isStopped = true
      clearInterval(timer)
    }
  }
  const watcher = new FdWatcher(copy, onReadable)
  watcher.start()
  return () => {
    watcher.close()
    close(copy)
  }
}

/** Overrides a connection's address properties with those from its PROXY header. */
export function applyProxiedAddresses(
  connection: object,
  proxiedAddresses: ProxiedAddresses,
): void {
  if (proxiedAddresses.kind === 'unknown') return
  const { family, source, destination } = proxiedAddresses
  const addresses = {
    remoteFamily: family,
    remoteAddress: source?.address,
    remotePort: source?.port,
    localFamily: family,
    localAddress: destination?.address,
    localPort: destination?.port,
  }
  // Own properties shadow the getters on the prototype.
  for (const [name, value] of Object.entries(addresses)) {
    Object.defineProperty(connection, name, { value, configurable: true })
  }
}

/** False after a header without a client, such as the LOCAL of a proxy's own health check. */
export function hasProxiedAddresses(connection: object): boolean {
  return Object.hasOwn(connection, 'remoteAddress')
}

/** Undocumented in Node.js: `_parent` is the socket that a `TLSSocket` wraps. */
type WrappingSocket = Socket & { readonly _parent?: WrappingSocket | null }

const addressMethods = { remote: '_getpeername', local: '_getsockname' } as const
let areAddressMethodsPatched = false

/**
 * A `TLSSocket` that the app creates would ask the kernel, and get the proxy's address. The getters
 * of `net.Socket` are not configurable, so this patches the methods that they call.
 */
function shareAddressesWithTlsSockets(): void {
  if (areAddressMethodsPatched) return
  areAddressMethodsPatched = true
  for (const side of ['remote', 'local'] as const) {
    const original = Reflect.get(Socket.prototype, addressMethods[side]) as () => object
    Reflect.set(Socket.prototype, addressMethods[side], function (this: WrappingSocket): object {
      let wrapped = this._parent
      while (wrapped && !Object.hasOwn(wrapped, `${side}Address`)) wrapped = wrapped._parent
      if (!wrapped) return original.call(this)
      return {
        address: wrapped[`${side}Address`],
        family: wrapped[`${side}Family`],
        port: wrapped[`${side}Port`],
      }
    })
  }
}
