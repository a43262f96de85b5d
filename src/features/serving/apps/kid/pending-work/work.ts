/** Reports the work that an app does outside of its responses, such as mail and webhooks. */

import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { loadBuiltinModule } from '../../../../../common/builtins.js'
import type { AppWork, PendingWorkScope } from '../../../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../../../kid/lifecycle/kid-process.js'
import {
  canFinishInTime,
  isAwaitedWork,
  isRequestWork,
  type PendingItem,
} from '../../../../../kid/lifecycle/unfinished-work.js'
import { kidTimerMark } from '../../../../../kid/runtime/loop/kid-io.js'
import { MAX_RETIRE_DELAY_MS } from '../../../../../protocol/limits.js'
import { countLoopRequests } from '../../../../../system/event-loop.js'
import { measureCpuUsage } from '../../../../../system/processes/busy-time.js'
import { formatHostPort } from '../../../../../system/sockets/client-name.js'
import { readTcpActivity } from '../../../../../system/tcp-info.js'
import {
  findConnectionsAwaitingResponse,
  isAwaitingResponse,
  type OutboundConnection,
} from '../../system/awaited-responses.js'
import { ChildProcesses } from './child-processes.js'
import { findReferencedHandles, type Handles } from './handles.js'
import { OutboundRequests } from './requests.js'
import { OutboundSockets } from './sockets.js'
import { StartupOperations, type Traffic } from './startup-operations.js'
import { PendingTimers, type WorkHistory } from './timers.js'
import { WorkerThreads } from './worker-threads.js'

/** The process counts as computing if its threads are busy for this share of the time. */
const minBusyCpuShare = 0.2

const computation: PendingItem = { description: 'a computation', count: 1 }

const recentPollMs = 200

/** For how long a surplus kid watches for a computation. */
const cpuSampleMs = 50

/** With `waitForWork: 'off'` nothing shows that a listener is done, so it gets all the time. */
export const untrackedAppWork: AppWork = {
  poll: (pause) =>
    pause().then(() => [{ description: 'whatever keeps the event loop alive', count: 1 }]),
}

export class PendingWork implements AppWork {
  /** The ports on which the app listens. More may be added later. */
  readonly #listeningPorts: ReadonlySet<number>
  readonly #timers = new PendingTimers()
  readonly #sockets = new OutboundSockets()
  readonly #children = new ChildProcesses()
  readonly #workers = new WorkerThreads()
  readonly #requests = new OutboundRequests()
  /** Those that TCP_INFO shows, by the key of their connection. */
  readonly #startupOperations = new StartupOperations<string>()
  #upAt = 0
  #wasBusy = false
  #wasWorking = false
  /** Whether every poll since the last client has found work. */
  #hasRequestWork = false
  #lastPollAt = Number.NEGATIVE_INFINITY
  readonly #history = newWorkHistory()
  /** The kinds of work that the polls before the signal have found. */
  readonly #kindsBeforeSignal = new Set<string>()
  #isSignalled = false

  /** Call it before the app runs. */
  constructor(kid: KidProcess, listeningPorts: ReadonlySet<number>) {
    this.#listeningPorts = listeningPorts
    kid.handleDependencies.signal.addEventListener('abort', () =>
      subscribe('http.server.response.finish', () => kid.drain.onResponse()),
    )
  }

  /** Whatever is pending when the kid comes up is background work. */
  onKidUp(): void {
    this.#upAt = performance.now()
    for (const connection of findConnectionsAwaitingResponse())
      this.#startupOperations.add(connectionKey(connection), () => readTcpTraffic(connection.fd))
    this.#sockets.markAsBackgroundWork()
    this.onFirstClient()
  }

  /**
   * Takes the snapshot again: by now more background loops have started and more startup timers
   * have fired.
   */
  onFirstClient(): void {
    this.#timers.markAsBackgroundWork()
    this.#children.markAsBackgroundWork()
    this.#workers.markAsBackgroundWork()
    this.#requests.markAsBackgroundWork(this.#sockets.allSockets)
  }

  async poll(pause: () => Promise<void>, scope: PendingWorkScope): Promise<PendingItem[]> {
    const startedAt = performance.now()
    // Measure only the pause, because polling uses CPU time itself.
    const { busyShare, hasRunnableThread } = await measureCpuUsage(pause)
    // One busy pause may be V8's compiler or collector, and so may a thread that waits for a CPU.
    const [wasBusy, isBusy] = [this.#wasBusy, busyShare > minBusyCpuShare]
    this.#wasBusy = isBusy
    const followsClient = scope.lastClientAt > this.#lastPollAt
    this.#recordPoll(followsClient)
    const pending = this.#listPending(scope, startedAt)
    this.#wasWorking = pending.some(isAwaitedWork)
    // Other work uses some CPU time too, so the threads are named only if nothing else explains it.
    if (!this.#wasWorking && (isBusy || hasRunnableThread))
      pending.push({ ...computation, isUncertain: !(isBusy && wasBusy) })
    const requestWork = pending.filter(isRequestWork)
    this.#hasRequestWork =
      (this.#hasRequestWork || followsClient) && requestWork.some(canFinishInTime)
    if (!this.#isSignalled)
      for (const each of requestWork) this.#kindsBeforeSignal.add(kindOf(each))
    return pending
  }

  /**
   * Whether a surplus kid has more than background work. Such work ends before the drain can see it,
   * and may leave a debounced save that looks like a loop, or data for an interval to flush. So it
   * counts as having lasted until the drain's first poll.
   */
  async isWorking(): Promise<boolean> {
    if (!(await this.#hasWorkOfSurplusKid())) return false
    this.#wasWorking = true
    this.#hasRequestWork = true
    return true
  }

  beforeListeners(): void {
    this.#isSignalled = true
    this.#timers.beforeListeners()
  }

  afterListeners(): void {
    this.#timers.afterListeners()
  }

  listLeftovers(scope: PendingWorkScope): PendingItem[] {
    const now = performance.now()
    const pending = this.#listPending(scope, now)
    // CPU time cannot be measured without a pause, so only a recent poll shows a computation.
    if (this.#wasBusy && now - this.#lastPollAt < recentPollMs) pending.push(computation)
    return pending.filter((each) => this.#kindsBeforeSignal.has(kindOf(each)))
  }

  async #hasWorkOfSurplusKid(): Promise<boolean> {
    const startedAt = performance.now()
    const { busyShare, hasRunnableThread } = await measureCpuUsage(
      () => new Promise((resolve) => setTimeout(resolve, cpuSampleMs, kidTimerMark)),
    )
    if (busyShare > minBusyCpuShare || hasRunnableThread) return true
    if (this.#sockets.hasBusyQueueWorker) return true
    const scope = scopeOfSurplusKid(startedAt, this.#upAt)
    return this.#listPending(scope, startedAt, newWorkHistory()).some(isAwaitedWork)
  }

  #recordPoll(followsClient: boolean): void {
    const now = performance.now()
    const history = this.#history
    if (followsClient && !Number.isFinite(history.firstPollAt)) history.firstPollAt = now
    if (this.#wasWorking) history.lastWorkAt = now
    if (this.#hasRequestWork) history.lastRequestWorkAt = now
    this.#lastPollAt = now
  }

  /** The event loop has read all data that arrived before `since`. */
  #listPending(scope: PendingWorkScope, since: number, history = this.#history): PendingItem[] {
    const referenced = findReferencedHandles()
    return [
      ...listLoopRequests(),
      ...this.#listAwaitedResponses(since, scope, referenced),
      ...this.#timers.listPending(scope, history),
      ...this.#children.listPending(scope, referenced),
      ...this.#workers.listPending(scope),
    ].filter(({ count }) => count > 0)
  }

  /** The operations that were already pending at startup are background work. */
  #listAwaitedResponses(
    since: number,
    { includesBackground, lastClientAt }: PendingWorkScope,
    referenced: Handles,
  ): PendingItem[] {
    const allPeers = this.#peersAwaitingResponse(since, true, referenced)
    const awaitedPeers =
      includesBackground || allPeers.length === 0
        ? allPeers
        : this.#peersAwaitingResponse(since, false, referenced)
    const describe = (peer: string) => ({ description: `a response from ${peer}`, count: 1 })
    const doubtfulPeers = Number.isFinite(lastClientAt) ? this.#peersOfReusedConnections() : []
    return [
      ...awaitedPeers.map(describe),
      ...allPeers
        .filter((peer) => !awaitedPeers.includes(peer))
        .map((peer) =>
          doubtfulPeers.includes(peer)
            ? describeDoubtfulResponse(peer)
            : { ...describe(peer), isBackground: true, isDueAfterDeadline: true },
        ),
    ]
  }

  /** Where a loop from the startup cannot be told from the queries of requests. */
  #peersOfReusedConnections(): string[] {
    const consumers = this.#sockets.socketsAwaitingJobs
    const consumerKeys = connectionsOf(consumers).map(connectionKey)
    const sockets = this.#sockets.startupOperations.reusedConnections.filter(
      (socket) => !consumers.includes(socket),
    )
    const keys = [
      ...this.#startupOperations.reusedConnections.filter((key) => !consumerKeys.includes(key)),
      ...connectionsOf(sockets).map(connectionKey),
    ]
    const paths = sockets.flatMap((socket) => this.#sockets.pathOf(socket) ?? [])
    return [...keys.map(peerOfKey), ...paths.map((path) => `unix:${path}`)]
  }

  #peersAwaitingResponse(
    since: number,
    includesBackground: boolean,
    referenced: Handles,
  ): string[] {
    const { allSockets } = this.#sockets
    const unreferencedKeys = new Set(
      connectionsOf(allSockets.filter((socket) => !referenced.has(socket))).map(connectionKey),
    )
    const written = this.#sockets.socketsAwaitingResponse(includesBackground, referenced)
    const backgroundKeys = new Set([
      ...this.#startupOperations.connections,
      ...connectionsOf(this.#sockets.startupOperations.connections).map(connectionKey),
      ...connectionsOf(this.#sockets.socketsAwaitingJobs).map(connectionKey),
    ])
    const byTraffic = [
      ...findConnectionsAwaitingResponse(since).filter(
        (each) => !unreferencedKeys.has(connectionKey(each)),
      ),
      ...connectionsOf(written),
    ].filter((each) => includesBackground || !backgroundKeys.has(connectionKey(each)))
    // HTTP requests count even on unref'd sockets, because libraries such as fetch() unref them.
    const requested = this.#requests.socketsAwaitingResponse(allSockets, includesBackground)
    // Ignore the inspector connection, which the parent opens to a blocked kid.
    const debuggerPort = Number(new URL(loadBuiltinModule('inspector').url() ?? 'ws://none').port)
    const connections = [...byTraffic, ...connectionsOf(requested)].filter(
      ({ localPort }) => !this.#listeningPorts.has(localPort) && localPort !== debuggerPort,
    )
    const peers = [...new Map(connections.map((each) => [connectionKey(each), each])).values()]
    const paths = [...new Set([...written, ...requested])].flatMap(
      (socket) => this.#sockets.pathOf(socket) ?? [],
    )
    return [
      ...peers.map(({ remoteHost, remotePort }) => formatHostPort(remoteHost, remotePort)),
      ...paths.map((path) => `unix:${path}`),
    ]
  }
}

function newWorkHistory(): WorkHistory {
  return {
    lastWorkAt: Number.NEGATIVE_INFINITY,
    lastRequestWorkAt: Number.NEGATIVE_INFINITY,
    firstPollAt: Number.NEGATIVE_INFINITY,
  }
}

/**
 * Nobody waits for a surplus kid, so work has as long as the kid may decline. Loops and intervals
 * get no time here, because the drain that follows lets them flush.
 */
function scopeOfSurplusKid(now: number, upAt: number): PendingWorkScope {
  return {
    timersDeadline: now + MAX_RETIRE_DELAY_MS,
    lastClientAt: Number.NEGATIVE_INFINITY,
    backgroundDeadline: Number.NEGATIVE_INFINITY,
    flushGraceMs: 0,
    awaitsLongTimers: false,
    childrenStartedSince: 0,
    // A job from a queue does not wait for the first client.
    startupEndedAt: upAt,
    includesBackground: false,
  }
}

/**
 * Every libuv request counts, whoever made it: files, lookups, connects, UDP sends, and the jobs
 * of zlib, crypto and addons in the thread pool. Node.js itself lists only the first three.
 */
function listLoopRequests(): PendingItem[] {
  const [requestCount, resolverCount] = countLoopRequests()
  return [
    { description: 'file I/O, lookups, connects or thread pool jobs', count: requestCount },
    { description: 'a DNS query', count: resolverCount },
  ]
}

/** Waiting could take forever, but the cut may lose the work of a request, so it gets a warning. */
function describeDoubtfulResponse(peer: string): PendingItem {
  const description = `a response from ${peer} (taken for a long poll, because its connection has been busy since the startup)`
  return { description, count: 1, isDueAfterDeadline: true, isNeverAwaited: true }
}

function readTcpTraffic(fd: number): Traffic | undefined {
  const activity = readTcpActivity(fd)
  if (activity === undefined) return undefined
  const { segmentsSent: sent, segmentsReceived: received } = activity
  return { isWaiting: isAwaitingResponse(activity), sent, received }
}

function kindOf({ kind, description }: PendingItem): string {
  return kind ?? description
}

/** Leaves out the sockets that are not connected over TCP. */
function connectionsOf(sockets: readonly Socket[]): OutboundConnection[] {
  return sockets.flatMap(({ localPort, remoteAddress, remotePort }) =>
    localPort === undefined || remoteAddress === undefined || remotePort === undefined
      ? []
      : [{ localPort, remoteHost: remoteAddress, remotePort }],
  )
}

function connectionKey({ localPort, remoteHost, remotePort }: OutboundConnection): string {
  return `${localPort} ${formatHostPort(remoteHost, remotePort)}`
}

function peerOfKey(key: string): string {
  return key.slice(key.indexOf(' ') + 1)
}
