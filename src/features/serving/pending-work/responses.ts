/** Lists the responses that an app awaits, from TCP_INFO, its sockets and its HTTP requests. */

import type { Socket } from 'node:net'
import { loadBuiltinModule } from '../../../common/builtins.js'
import type { PendingWorkScope } from '../../../kid/lifecycle/drain-rules/facts.js'
import type { PendingItem } from '../../../kid/lifecycle/drain-rules/pending-items.js'
import { formatHostPort } from '../../../system/sockets/client-name.js'
import { hasUnsentOutput, readTcpActivity } from '../../../system/tcp-info.js'
import type { Handles } from './handles.js'
import { canStopWaiting, mayBeOneWay, mayNeverEnd, type UnansweredWrite } from './one-way.js'
import { OutboundRequests } from './requests.js'
import { isWriteOnly, OutboundSockets } from './sockets.js'
import { StartupOperations, type Traffic } from './startup-operations.js'
import {
  findConnectionsAwaitingResponse,
  isAwaitingResponse,
  type OutboundConnection,
} from './system/awaited-responses.js'

/** An outbound TCP or Unix connection. */
interface Connection {
  /** The same for a socket and for its TCP_INFO. */
  readonly key: string | Socket
  readonly peer: string
  readonly localPort?: number
  /** Set if only TCP_INFO shows that a response may come. */
  readonly write?: UnansweredWrite | undefined
  /** Its HTTP/1 request, and whether that continues a loop from the startup. */
  readonly request?: object
  readonly isLoop?: boolean
}

/** Returns the local ports whose connections are those of clients. They may change. */
export type ListeningPorts = () => ReadonlySet<number>

export class AwaitedResponses {
  readonly #listeningPorts: ListeningPorts
  readonly #sockets = new OutboundSockets()
  readonly #requests = new OutboundRequests()
  /** Those that TCP_INFO shows. */
  readonly #startupOperations = new StartupOperations<Connection>()

  /** Call it before the app runs. */
  constructor(listeningPorts: ListeningPorts) {
    this.#listeningPorts = listeningPorts
  }

  get outboundSockets(): Socket[] {
    return this.#sockets.allSockets
  }

  get hasBusyQueueWorker(): boolean {
    return this.#sockets.hasBusyQueueWorker
  }

  /** The operations that are pending now are background work. */
  onKidUp(): void {
    for (const each of findConnectionsAwaitingResponse())
      this.#startupOperations.add(toConnection(each), () => readTcpTraffic(each.fd))
    this.#sockets.markAsBackgroundWork()
    this.#requests.onKidUp()
  }

  markRequestsAsBackgroundWork(): void {
    this.#requests.markAsBackgroundWork(this.#sockets.allSockets)
  }

  /** The event loop has read all data that arrived before `since`. */
  listPending(scope: PendingWorkScope, referenced: Handles, since: number): PendingItem[] {
    const all = this.#findWaiting(since, true, referenced)
    const awaited =
      scope.includesBackground || all.length === 0
        ? all
        : this.#findWaiting(since, false, referenced)
    const doubtfulPeers = Number.isFinite(scope.lastClientAt)
      ? this.#peersOfReusedConnections()
      : []
    return [
      ...awaited.map((each) => describeAwaitedResponse(each, scope)),
      ...all
        .filter(({ peer }) => !awaited.some((each) => each.peer === peer))
        .map(({ peer }) =>
          doubtfulPeers.includes(peer)
            ? describeDoubtfulResponse(peer, scope)
            : { ...describeResponse(peer), isBackground: true, isDueAfterDeadline: true },
        ),
    ]
  }

  /** Where a loop from the startup cannot be told from the queries of requests. */
  #peersOfReusedConnections(): string[] {
    const consumerKeys = this.#keysOf(this.#sockets.socketsAwaitingJobs)
    return [
      ...this.#startupOperations.reusedConnections,
      ...this.#connectionsOf(this.#sockets.startupOperations.reusedConnections),
    ].flatMap(({ key, peer }) => (consumerKeys.has(key) ? [] : peer))
  }

  #findWaiting(since: number, includesBackground: boolean, referenced: Handles): Connection[] {
    const { allSockets, startupOperations, socketsAwaitingJobs } = this.#sockets
    const unreferencedKeys = this.#keysOf(allSockets.filter((socket) => !referenced.has(socket)))
    const writeOnlyKeys = this.#keysOf(allSockets.filter(isWriteOnly))
    const backgroundKeys = this.#keysOf([...startupOperations.connections, ...socketsAwaitingJobs])
    for (const { key } of this.#startupOperations.connections) backgroundKeys.add(key)
    const byKernel = findConnectionsAwaitingResponse(since).map((each) => {
      const connection = toConnection(each)
      const write = readUnansweredWrite(each.fd, each.remotePort, writeOnlyKeys.has(connection.key))
      return { ...connection, write }
    })
    const byTraffic = [
      ...this.#connectionsOf(this.#sockets.socketsAwaitingResponse(includesBackground, referenced)),
      ...byKernel.filter(({ key }) => !unreferencedKeys.has(key)),
    ].filter(({ key }) => includesBackground || !backgroundKeys.has(key))
    // HTTP requests count even on unref'd sockets, because libraries such as fetch() unref them.
    const requested = this.#requests.socketsAwaitingResponse(allSockets, includesBackground)
    // Ignore the inspector connection, which the parent opens for a profile.
    const debuggerPort = Number(new URL(loadBuiltinModule('inspector').url() ?? 'ws://none').port)
    const requestsBySocket = this.#requests.describeBySocket()
    const byRequest = requested.flatMap((socket) =>
      this.#connectionsOf([socket]).map((each) => ({ ...each, ...requestsBySocket.get(socket) })),
    )
    const listeningPorts = this.#listeningPorts()
    const connections = [...byTraffic, ...byRequest].filter(
      ({ localPort = -1 }) => !listeningPorts.has(localPort) && localPort !== debuggerPort,
    )
    // The last entry of a key wins, so an HTTP request is never taken for a one-way write.
    return [...new Map(connections.map((each) => [each.key, each])).values()]
  }

  /** Leaves out the TCP sockets that are not connected. */
  #connectionsOf(sockets: readonly Socket[]): Connection[] {
    return sockets.flatMap((socket) => {
      const path = this.#sockets.pathOf(socket)
      if (path !== undefined) return { key: socket, peer: `unix:${path}` }
      const { localPort, remoteAddress: remoteHost, remotePort } = socket
      if (localPort === undefined || remoteHost === undefined || remotePort === undefined) return []
      return toConnection({ localPort, remoteHost, remotePort })
    })
  }

  #keysOf(sockets: readonly Socket[]): Set<Connection['key']> {
    return new Set(this.#connectionsOf(sockets).map(({ key }) => key))
  }
}

function describeResponse(peer: string): PendingItem {
  return { description: `a response from ${peer}`, count: 1 }
}

function describeAwaitedResponse(
  { key, peer, write, request, isLoop = false }: Connection,
  scope: PendingWorkScope,
): PendingItem {
  // Each request of a loop may have a new connection.
  if (isLoop) return { ...describeResponse(peer), id: `loop ${peer}`, mayNeverEnd: true }
  const response = { ...describeResponse(peer), id: request ?? key }
  if (write === undefined) return response
  const { includesBackground, oneWayDeadline = Infinity } = scope
  // After the signal, the write may be a listener's last flush.
  const isOver = !includesBackground && performance.now() >= oneWayDeadline
  return {
    ...response,
    unansweredMs: write.msSinceSent,
    mayBeOneWay: mayBeOneWay(write),
    mayNeverEnd: mayNeverEnd(write),
    mayBeCall: !write.isWriteOnly,
    isDueAfterDeadline: isOver && canStopWaiting(write),
  }
}

/** Waiting could take forever, but the cut may lose the work of a request, so it gets a warning. */
function describeDoubtfulResponse(peer: string, scope: PendingWorkScope): PendingItem {
  const description = `a response from ${peer} (taken for a long poll, because its connection has been busy since the startup)`
  const isDueAfterDeadline = performance.now() >= scope.lastClientAt + scope.flushGraceMs
  return { description, count: 1, isDueAfterDeadline, hasFixedLimit: true }
}

/** Undefined if the response has just arrived. */
function readUnansweredWrite(
  fd: number,
  remotePort: number,
  isWriteOnly: boolean,
): UnansweredWrite | undefined {
  const activity = readTcpActivity(fd)
  if (activity === undefined || !isAwaitingResponse(activity)) return undefined
  const { msSinceSent, msSinceReceived } = activity
  return {
    remotePort,
    isWriteOnly,
    msSinceSent,
    msSinceReceived,
    hasUnsentOutput: hasUnsentOutput(fd),
  }
}

function readTcpTraffic(fd: number): Traffic | undefined {
  const activity = readTcpActivity(fd)
  if (activity === undefined) return undefined
  const { segmentsSent: sent, segmentsReceived: received } = activity
  return { isWaiting: isAwaitingResponse(activity), sent, received }
}

function toConnection({ localPort, remoteHost, remotePort }: OutboundConnection): Connection {
  const peer = formatHostPort(remoteHost, remotePort)
  return { key: `${localPort} ${peer}`, peer, localPort }
}
