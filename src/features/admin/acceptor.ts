/** Accepts clients on one admin address, and limits how many are connected at a time. */

import { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import pTimeout from 'p-timeout'
import { classifyAcceptError } from '../../core/listeners/accept-errors.js'
import { accept, close, shutdownWrite, writeText } from '../../system/descriptors.js'
import { errnoName } from '../../system/errno.js'
import { hasFacility } from '../../system/facilities.js'
import { readConnectionEndpoints } from '../../system/sockets/connection-ends.js'
import { closeListener, type Listener } from '../../system/sockets/listeners.js'
import { FdWatcher } from '../../system/watch.js'

/** Further clients wait in the backlog. */
const maxClients = 16
/**
 * Each open status page has an event stream that never ends, so streams are limited separately.
 * Beyond this, the oldest is dropped: its peer may be long gone, and a browser reconnects.
 */
const maxStreams = 64
/** How long a client may take to send its request or to read its response. */
const clientTimeoutMs = 10_000
/** How long a client may stay idle while others wait for a connection. */
const idleTimeoutWhenFullMs = 100
/** How long to stop accepting after accept(2) has failed for lack of a resource. */
const acceptBackoffMs = 1_000

/** A client of the admin interface. */
export interface AdminClient {
  readonly socket: Socket
  /**
   * The peer's credentials from the kernel; undefined unless it connected through a Unix socket.
   */
  readonly pid: number | undefined
  readonly uid: number | undefined
  /** Whether a request from this client is being handled. */
  hasActiveRequest: boolean
  /** Whether the response to that request is a stream. */
  isStreaming?: boolean
  /** How many bytes the client had read at the last check, and when it last made progress. */
  bytesDelivered: number
  lastProgressAt: number
}

/** Counts of admin clients that got no response, over all addresses since startup. */
export interface ClientCounts {
  /** Clients that timed out, or were dropped to make room for others, without their response. */
  dropped: number
  /** Clients without permission to administer the server. */
  refused: number
}

const forbiddenBody = '{"error":"only root and the owner of this server may control it"}\n'

export type Acceptor = ReturnType<typeof createAcceptor>

/**
 * Calls `onClient` for each accepted client. With `ownerOnly`, only root and this process's user
 * are admitted.
 *
 * We call accept(2) ourselves, because Node.js has no public API for the descriptor of a socket
 * that it has accepted, and the peer's credentials are read from the descriptor.
 */
export function createAcceptor(
  firstListener: Listener,
  ownerOnly: boolean,
  onClient: (client: AdminClient) => void,
  counts: ClientCounts,
) {
  let listener = firstListener
  const clients = new Set<AdminClient>()
  let resumeTimer: NodeJS.Timeout | undefined
  let isClosed = false

  const pauseFor = (delayMs: number) => {
    watch.stop()
    resumeTimer = setTimeout(resumeAccepting, delayMs).unref()
  }
  const resumeAccepting = () => {
    clearTimeout(resumeTimer)
    watch.start()
  }
  const dropClient = (client: AdminClient) => {
    // A scraper keeps its connection open after the response.
    if (client.hasActiveRequest || client.socket.bytesWritten === 0) counts.dropped++
    // Remove it now rather than on 'close', so that the next client can be accepted immediately.
    clients.delete(client)
    client.socket.destroy()
  }

  /**
   * Drops the client that has been idle the longest, unless all are new or waiting for a response.
   */
  const dropLongestIdleClient = () => {
    const cutoff = performance.now() - idleTimeoutWhenFullMs
    const idleClients = [...clients].filter(
      ({ hasActiveRequest, lastProgressAt }) => !hasActiveRequest && lastProgressAt <= cutoff,
    )
    const [first] = idleClients.sort((one, other) => one.lastProgressAt - other.lastProgressAt)
    if (first === undefined) return false
    dropClient(first)
    return true
  }

  const admitClient = (fd: number) => {
    const endpoints = readConnectionEndpoints(fd)
    const { uid, pid } = (endpoints === 'gone' ? undefined : endpoints.credentials) ?? {}
    // If the system cannot identify peers, only the socket file's mode 0600 keeps other users out.
    const isOwner =
      uid === undefined ? !hasFacility('peerCredentials') : uid === 0 || uid === process.geteuid?.()
    if (ownerOnly && !isOwner) {
      counts.refused++
      // Nothing is read from an unauthorized client.
      const head = `HTTP/1.1 403 Forbidden\r\nContent-Type: application/json\r\nContent-Length: ${forbiddenBody.length}\r\nConnection: close\r\n\r\n`
      writeText(fd, head + forbiddenBody)
      shutdownWrite(fd)
      close(fd)
      return
    }
    const socket = new Socket({ fd, readable: true, writable: true, allowHalfOpen: true })
    const lastProgressAt = performance.now()
    const client: AdminClient = {
      socket,
      pid,
      uid,
      hasActiveRequest: false,
      bytesDelivered: 0,
      lastProgressAt,
    }
    clients.add(client)
    // A socket error only ends this client's connection.
    socket.on('error', () => {})
    socket.on('close', () => {
      clients.delete(client)
      resumeAccepting()
    })
    onClient(client)
  }

  /**
   * Accepts one client per event loop turn, so that the parent can give orders in between. A
   * response takes half a millisecond, and many clients may arrive at once.
   */
  const acceptOneClient = () => {
    const streams = [...clients].filter(({ isStreaming }) => isStreaming)
    while (streams.length > maxStreams) dropClient(streams.shift() as AdminClient)
    if (clients.size - streams.length >= maxClients && !dropLongestIdleClient()) {
      pauseFor(idleTimeoutWhenFullMs)
      return
    }
    const fd = accept(listener.fd)
    if (fd >= 0) admitClient(fd)
    // For example EMFILE. Clients wait in the backlog meanwhile.
    else if (classifyAcceptError(errnoName(fd)) !== 'nothing') pauseFor(acceptBackoffMs)
  }

  const createCloser = (end: () => void) => () => {
    if (isClosed) return
    isClosed = true
    watch.close()
    end()
  }

  let watch = new FdWatcher(listener.fd, acceptOneClient).unref()
  watch.start()
  return {
    get listener(): Listener {
      return listener
    },
    get isClosed(): boolean {
      return isClosed
    },
    /** Leaves new clients in the backlog, for another process, until `resume`. */
    pause: () => watch.stop(),
    resume() {
      if (!isClosed) resumeAccepting()
    },
    /** Closes the listener and accepts from another one. Connected clients stay. */
    switchTo(successor: Listener) {
      watch.close()
      closeListener(listener)
      listener = successor
      watch = new FdWatcher(listener.fd, acceptOneClient).unref()
      watch.start()
    },
    /** Drops clients that have made no progress. Called once per second. */
    dropStalledClients() {
      const now = performance.now()
      for (const client of clients) {
        const { socket, hasActiveRequest, bytesDelivered } = client
        const unreadBytes = socket.writableLength
        client.bytesDelivered = socket.bytesWritten - unreadBytes
        // A client that waits for us is not stalled: a reload takes time, and events may be rare.
        if (client.bytesDelivered > bytesDelivered || (hasActiveRequest && unreadBytes === 0))
          client.lastProgressAt = now
        if (now - client.lastProgressAt > clientTimeoutMs) dropClient(client)
      }
    },
    /** Closes the keep-alive connections that wait for their next request. */
    closeIdleClients() {
      for (const { socket, hasActiveRequest } of clients)
        if (!hasActiveRequest && socket.bytesWritten > 0) socket.destroySoon()
    },
    /** Stops accepting and leaves the address to another process. */
    handOver: createCloser(() => close(listener.fd)),
    /** Stops accepting and removes the address. */
    close: createCloser(() => closeListener(listener)),
    /**
     * Waits until pending responses are delivered or `timeoutMs` has passed, then closes all
     * connections.
     */
    async drain(timeoutMs: number) {
      for (const client of clients) if (!client.hasActiveRequest) client.socket.destroy()
      const closePromises = [...clients].map(
        ({ socket }) => new Promise((end) => socket.once('close', end)),
      )
      await pTimeout(Promise.all(closePromises), { milliseconds: timeoutMs, fallback: () => {} })
      for (const { socket } of clients) socket.destroy()
    },
  }
}
