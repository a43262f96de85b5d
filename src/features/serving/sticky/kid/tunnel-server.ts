/**
 * The owner's end of tunnels. A tunnel is a Unix socket between two kids that carries the requests
 * of one client connection. The owner serves it like a connection that it has accepted itself.
 */

import type { KidProcess } from '../../../../kid/lifecycle/kid-process.js'
import { runAtPollEnd } from '../../../../kid/runtime/loop/poll-end.js'
import { accept, close, read, shouldRetryRead } from '../../../../system/descriptors.js'
import { FdWatcher } from '../../../../system/watch.js'
import type { RelaySockets } from '../system/relay-sockets.js'
import {
  applyClientInfo,
  type ClientInfo,
  decodeClientInfo,
  lengthPrefixBytes,
  maxClientInfoBytes,
} from './client-info.js'

/** Leaves time for other work while many tunnels arrive. */
const maxAcceptsPerTurn = 64
/** After EMFILE, for example, the listener stays readable. */
const acceptBackoffMs = 100
/** How often to check that no cleaner of temporary files has deleted the socket. */
const fileCheckIntervalMs = 2_000

export class TunnelServer {
  /** Once it is closed, the kid refuses all requests in tunnels. */
  isClosed = false
  readonly #kid: KidProcess
  readonly #sockets: RelaySockets
  #listener: FdWatcher | undefined
  #fileCheckTimer: NodeJS.Timeout | undefined

  constructor(kid: KidProcess, sockets: RelaySockets) {
    this.#kid = kid
    this.#sockets = sockets
  }

  /**
   * Makes sure that other kids can connect.
   * @throws if the socket cannot be opened
   */
  listen(): void {
    if (this.isClosed || this.#listener !== undefined) return
    const fd = this.#sockets.listen(this.#kid.startupInfo.number)
    const listener = new FdWatcher(fd, () => this.#acceptTunnels(listener))
    this.#listener = listener
    listener.unref().start()
    this.#registerInTable(true)
    this.#fileCheckTimer ??= setInterval(
      () => this.#restoreSocketFile(),
      fileCheckIntervalMs,
    ).unref()
  }

  #restoreSocketFile(): void {
    const listener = this.#listener
    if (listener !== undefined && this.#sockets.socketExists(this.#kid.startupInfo.number)) {
      this.#registerInTable(true)
      return
    }
    // Closing the listener would reset the tunnels in its backlog.
    if (listener !== undefined) this.#acceptTunnels(listener, Number.POSITIVE_INFINITY)
    this.#closeListener()
    try {
      this.listen()
    } catch {
      // The next check tries again, and the next new session logs the reason.
      this.#registerInTable(false)
    }
  }

  #registerInTable(isListening: boolean): void {
    this.#sockets.registerListener(this.#kid.startupInfo.number, isListening)
  }

  /** From now on, other kids serve the requests for this kid's sessions themselves. */
  close(): void {
    this.isClosed = true
    clearInterval(this.#fileCheckTimer)
    if (this.#listener === undefined) return
    this.#registerInTable(false)
    this.#sockets.unlinkSocket(this.#kid.startupInfo.number)
    this.#closeListener()
  }

  #closeListener(): void {
    if (this.#listener === undefined) return
    this.#listener.close()
    close(this.#listener.fd)
    this.#listener = undefined
  }

  #acceptTunnels(listener: FdWatcher, maxCount = maxAcceptsPerTurn): void {
    for (let count = 0; count < maxCount && listener === this.#listener; count++) {
      const fd = accept(listener.fd)
      // The listener has the context of the request that began this kid's first session, and
      // the check of its file calls this from a timer.
      if (fd >= 0) receiveClientInfo(fd, (info) => runAtPollEnd(() => this.#adoptTunnel(fd, info)))
      else if (shouldRetryRead(fd)) return
      else {
        listener.stop()
        setTimeout(() => listener.start(), acceptBackoffMs).unref()
        return
      }
    }
  }

  #adoptTunnel(fd: number, info: ClientInfo | undefined): void {
    const { startupInfo, service, connections, isUp, isInClusterUnit } = this.#kid
    // The array may be sparse.
    const listener = startupInfo.listeners.find((each) => each?.address === info?.listener)
    const isServed = listener !== undefined && service?.httpKindOfListener?.(listener) !== undefined
    if (info === undefined || !isServed || !isUp || isInClusterUnit || this.isClosed) close(fd)
    else connections.adopt(fd, listener, (socket) => applyClientInfo(socket, info))
  }
}

/**
 * Reads the first message of a tunnel, and nothing after it. Calls back with undefined if it is
 * malformed or cut off.
 */
function receiveClientInfo(fd: number, onEnd: (info: ClientInfo | undefined) => void): void {
  let buffer = Buffer.allocUnsafe(lengthPrefixBytes)
  let filledBytes = 0
  let hasLength = false
  let watch: FdWatcher | undefined
  const end = (info?: ClientInfo) => {
    watch?.close()
    onEnd(info)
  }
  const readMore = (): void => {
    const bytes = read(fd, buffer.subarray(filledBytes))
    if (shouldRetryRead(bytes)) {
      watch ??= new FdWatcher(fd, readMore).unref()
      watch.start()
      return
    }
    filledBytes += bytes
    if (bytes <= 0) end()
    else if (filledBytes < buffer.length) readMore()
    else if (hasLength) end(decodeClientInfo(buffer))
    else if (buffer.readUInt32BE() > maxClientInfoBytes) end()
    else {
      buffer = Buffer.allocUnsafe(buffer.readUInt32BE())
      filledBytes = 0
      hasLength = true
      readMore()
    }
  }
  readMore()
}
