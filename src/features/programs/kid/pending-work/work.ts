/**
 * While a kid drains, waits for work that the program does after its responses, such as mail and
 * webhooks.
 */

import { subscribe } from 'node:diagnostics_channel'
import { url } from 'node:inspector'
import type { Socket } from 'node:net'
import type { KidProcess } from '../../../../kid/lifecycle/kid-process.js'
import { formatHostPort } from '../../../../system/sockets/client-name.js'
import { type AwaitedConnection, findAwaitedConnections } from '../../system/awaited-responses.js'
import { measureBusyShare } from '../../system/busy-time.js'
import { ChildProcesses } from './child-processes.js'
import { OutboundRequests } from './requests.js'
import { OutboundSockets } from './sockets.js'
import { PendingTimers } from './timers.js'

const pollIntervalMs = 50
/**
 * How long timers may delay a kid whose exit is being waited for. `docker stop` allows 10 s in
 * total.
 */
const hurriedTimersMs = 2_000
/** Counting stops here, so that a million cache timers do not stall the event loop. */
const maxCountedTimers = 1_000
/** The process counts as computing if its threads are busy for this share of the time. */
const minBusyShare = 0.2
/**
 * On a loaded machine any activity looks like computation, so only a long one is logged as cut off.
 */
const minLoggedBusyPolls = 10

/** Matches libuv requests for file I/O, DNS lookups and connects. */
const libuvRequestPattern = /^FSReq|^GetAddrInfo|^QueryReq|ConnectWrap$/

/** One kind of pending work: its description and how many items there are. */
interface PendingItem {
  readonly description: string
  readonly count: number
}

export class PendingWork {
  readonly #kid: KidProcess
  /** The ports on which the program listens. More may be added later. */
  readonly #ports: ReadonlySet<number>
  readonly #timers = new PendingTimers()
  readonly #sockets = new OutboundSockets()
  readonly #children = new ChildProcesses()
  readonly #requests = new OutboundRequests()
  /** Outbound TCP connections that were already waiting at startup, such as subscriptions. */
  #subscriptionConnections: ReadonlySet<string> = new Set()
  #drainingSince = 0
  /** The time of the last response, or of the start of draining if that is later. */
  #lastResponseAt = 0
  #sampleTimer: NodeJS.Timeout | undefined

  /** Call it before the program runs. */
  constructor(kid: KidProcess, ports: ReadonlySet<number>) {
    this.#kid = kid
    this.#ports = ports
    kid.parts.signal.addEventListener('abort', () => this.#onDrain())
  }

  /** Whatever is pending when the kid comes up is background work, which draining ignores. */
  onUp(): void {
    this.#subscriptionConnections = new Set(findAwaitedConnections().map(connectionKey))
    this.#sockets.markBackground()
    this.#timers.markBackground()
    this.#children.markBackground()
  }

  /**
   * Takes the snapshot again: by now more background loops have started and more startup timers
   * have fired.
   */
  onFirstClient(): void {
    this.#timers.markBackground()
    this.#children.markBackground()
  }

  /** Settles when no work is left that could finish in time. Logs the work that is cut off. */
  async finish(): Promise<void> {
    clearInterval(this.#sampleTimer)
    const unfinishedWork = [
      ...(await this.#waitForWork()),
      describeTimers(this.#countTimers(Number.POSITIVE_INFINITY, maxCountedTimers)),
      ...this.#children.startedSince(0).map((file) => singleItem(`the child process ${file}`)),
    ].filter(({ count }) => count > 0)
    if (unfinishedWork.length === 0) return
    const unfinishedCount = unfinishedWork.reduce((sum, { count }) => sum + count, 0)
    const names = [...new Set(unfinishedWork.map(({ description }) => description))].join(', ')
    const text = `the program must end although it still works after its responses: ${names}`
    this.#kid.handle.log.warn({ cut: unfinishedCount }, text)
  }

  #onDrain(): void {
    const noteResponse = () => {
      this.#lastResponseAt = performance.now()
    }
    noteResponse()
    this.#drainingSince = this.#lastResponseAt
    subscribe('http.server.response.finish', noteResponse)
    // Other protocols publish no responses, but hold a slot until they are done.
    const sample = () => this.#kid.loop.scheduler.working > 0 && noteResponse()
    this.#sampleTimer = setInterval(sample, pollIntervalMs).unref()
  }

  /** Returns the I/O and computation that are still in progress at the deadline. */
  async #waitForWork(): Promise<PendingItem[]> {
    let busyPolls = 0
    for (;;) {
      // Measure only the pause, because polling uses CPU time itself.
      const waitStartedAt = performance.now()
      const busyShare = await measureBusyShare(
        () => new Promise((resolve) => setTimeout(resolve, pollIntervalMs).unref()),
      )
      busyPolls = busyShare > minBusyShare ? busyPolls + 1 : 0
      const io = this.#pendingIo(waitStartedAt)
      if (performance.now() >= this.#kid.workDeadline) {
        return io.length === 0 && busyPolls >= minLoggedBusyPolls
          ? [singleItem('a computation')]
          : io
      }
      const isIdle = io.length === 0 && busyPolls === 0
      if (isIdle && !this.#awaitsChild() && !this.#awaitsTimer()) return []
    }
  }

  #awaitsTimer(): boolean {
    const { workDeadline, isStopping, inheritance } = this.#kid
    const isHurried = isStopping || inheritance.settings.reloadStep === 0
    const hurriedDeadline = this.#lastResponseAt + hurriedTimersMs - 2 * pollIntervalMs
    const deadline = isHurried ? Math.min(workDeadline, hurriedDeadline) : workDeadline
    const leftMs = deadline - performance.now()
    return leftMs > 0 && this.#countTimers(leftMs, 1) > 0
  }

  #countTimers(withinMs: number, max: number): number {
    return this.#timers.count(withinMs, max, this.#kid.heartbeatTimers)
  }

  /**
   * A child that has already run for longer than the kid may wait counts as a long-lived helper.
   */
  #awaitsChild(): boolean {
    const maxAgeMs = this.#kid.workDeadline - this.#drainingSince
    return this.#children.startedSince(this.#drainingSince - maxAgeMs).length > 0
  }

  /** The event loop has read all data that arrived before `since`. */
  #pendingIo(since: number): PendingItem[] {
    const requests = process
      .getActiveResourcesInfo()
      .filter((kind) => libuvRequestPattern.test(kind)).length
    // Ignore the inspector connection, which the parent opens to a blocked kid.
    const debuggerPort = Number(new URL(url() ?? 'ws://none').port)
    const unreferencedKeys = new Set(connectionsOf(this.#sockets.unreferenced).map(connectionKey))
    // Pending HTTP requests count even on unref'd sockets, because libraries such as fetch() unref
    // them.
    const awaitedConnections = [
      ...findAwaitedConnections(since).filter((each) => !unreferencedKeys.has(connectionKey(each))),
      ...connectionsOf([...this.#sockets.recentlyAwaited, ...this.#requests.awaited]),
    ].filter(({ localPort }) => !this.#ports.has(localPort) && localPort !== debuggerPort)
    const peers = [...new Map(awaitedConnections.map((each) => [connectionKey(each), each]))]
      .filter(([name]) => !this.#subscriptionConnections.has(name))
      .map(([, { remoteHost, remotePort }]) => formatHostPort(remoteHost, remotePort))
    const paths = this.#sockets.awaitedPaths.map((path) => `unix:${path}`)
    return [
      ...(requests > 0
        ? [{ description: 'file I/O, DNS lookups or new connections', count: requests }]
        : []),
      ...[...peers, ...paths].map((peer) => singleItem(`a response from ${peer}`)),
    ]
  }
}

function singleItem(description: string): PendingItem {
  return { description, count: 1 }
}

function describeTimers(count: number): PendingItem {
  const orMoreSuffix = count === maxCountedTimers ? ' or more' : ''
  return { description: count === 1 ? 'a timer' : `${count}${orMoreSuffix} timers`, count }
}

/** Leaves out the sockets that are not connected over TCP. */
function connectionsOf(sockets: readonly Socket[]): AwaitedConnection[] {
  return sockets.flatMap(({ localPort, remoteAddress, remotePort }) =>
    localPort === undefined || remoteAddress === undefined || remotePort === undefined
      ? []
      : [{ localPort, remoteHost: remoteAddress, remotePort }],
  )
}

function connectionKey({ localPort, remoteHost, remotePort }: AwaitedConnection): string {
  return `${localPort} ${formatHostPort(remoteHost, remotePort)}`
}
