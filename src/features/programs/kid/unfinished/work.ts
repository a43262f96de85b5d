/** Waits for what a program does after its responses, such as mail and webhooks, when its kid drains. */

import { subscribe } from 'node:diagnostics_channel'
import { url } from 'node:inspector'
import type { OwnKid } from '../../../../kid/life/own-kid.js'
import { placeOf } from '../../../../system/sockets/client-name.js'
import { type Awaited, awaitedAnswers } from '../../system/awaited.js'
import { busyTime, hasBusyThread } from '../../system/busy-time.js'
import { ChildProcesses } from './child-processes.js'
import { OwnRequests } from './requests.js'
import { OutboundSockets } from './sockets.js'
import { Timers } from './timers.js'

const pollIntervalMs = 50
/** How long timers may delay a kid whose exit others wait for. `docker stop` allows 10 s in all. */
const hurriedTimersMs = 2_000
/** Counting stops here, so that a million cache timers do not stall the event loop. */
const maxCountedTimers = 1_000
/** The process computes if its threads are busy for this share of the time. */
const minBusyShare = 0.2
/** On a busy machine any activity looks like a computation, so only a long one is logged as cut. */
const minLoggedBusyPolls = 10

/** Requests to the system for files, names and connections. */
const isRequest = /^FSReq|^GetAddrInfo|^QueryReq|ConnectWrap$/

/** What a program still works on, in words, and how many pieces that are. */
interface Work {
  readonly what: string
  readonly count: number
}

export class UnfinishedWork {
  readonly #kid: OwnKid
  /** The ports at which clients reach the program. It may listen at more later. */
  readonly #ports: ReadonlySet<number>
  readonly #timers = new Timers()
  readonly #sockets = new OutboundSockets()
  readonly #children = new ChildProcesses()
  readonly #requests = new OwnRequests()
  /** Outbound TCP connections that were already waiting at startup, such as subscriptions. */
  #subscriptions: ReadonlySet<string> = new Set()
  #drainingSince = 0
  /** The last response, or the start of draining if that is later. */
  #lastResponseAt = 0
  #sampler: NodeJS.Timeout | undefined

  /** Call it before the program runs. */
  constructor(kid: OwnKid, ports: ReadonlySet<number>) {
    this.#kid = kid
    this.#ports = ports
    kid.parts.signal.addEventListener('abort', () => this.#onDrain())
  }

  /** The kid is up. What is pending now runs in the background for ever, and is not waited for. */
  onUp(): void {
    this.#subscriptions = new Set(awaitedAnswers().map(nameOf))
    this.#sockets.markBackground()
    this.#timers.markBackground()
    this.#children.markBackground()
  }

  /** By now more of the background loops have begun, and more timers of the startup have fired. */
  onFirstClient(): void {
    this.#timers.markBackground()
    this.#children.markBackground()
  }

  /** Settles when no work is left that can end in time. Logs the work that is cut. */
  async finish(): Promise<void> {
    clearInterval(this.#sampler)
    const rest = [
      ...(await this.#waitForWork()),
      describeTimers(this.#timers.count(Number.POSITIVE_INFINITY, maxCountedTimers)),
      ...this.#children.startedSince(0).map((file) => one(`the child process ${file}`)),
    ].filter(({ count }) => count > 0)
    if (rest.length === 0) return
    const cut = rest.reduce((sum, { count }) => sum + count, 0)
    const names = [...new Set(rest.map(({ what }) => what))].join(', ')
    const text = `the program must end although it still works after its responses: ${names}`
    this.#kid.handle.log.warn({ cut }, text)
  }

  #onDrain(): void {
    const noteResponse = () => {
      this.#lastResponseAt = performance.now()
    }
    noteResponse()
    this.#drainingSince = this.#lastResponseAt
    subscribe('http.server.response.finish', noteResponse)
    // Other protocols do not report their responses, but hold a slot until then.
    const sample = () => this.#kid.loop.book.working > 0 && noteResponse()
    this.#sampler = setInterval(sample, pollIntervalMs).unref()
  }

  /** Returns the I/O and the computation that are still going on at the deadline. */
  async #waitForWork(): Promise<Work[]> {
    let busyPolls = 0
    for (;;) {
      // Only the pause is measured, because polling takes CPU time itself.
      const busyBefore = busyTime()
      const since = performance.now()
      await new Promise((resolve) => setTimeout(resolve, pollIntervalMs).unref())
      const busyShare = (busyTime() - busyBefore) / (performance.now() - since)
      busyPolls = busyShare > minBusyShare || hasBusyThread() ? busyPolls + 1 : 0
      const io = this.#pendingIo(since)
      if (performance.now() >= this.#kid.workDeadline) {
        return io.length === 0 && busyPolls >= minLoggedBusyPolls ? [one('a computation')] : io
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
    return leftMs > 0 && this.#timers.count(leftMs, 1) > 0
  }

  /** A child that has run for longer than the kid may wait is taken for a long-lived helper. */
  #awaitsChild(): boolean {
    const maxAgeMs = this.#kid.workDeadline - this.#drainingSince
    return this.#children.startedSince(this.#drainingSince - maxAgeMs).length > 0
  }

  /** `since`: the event loop has read all that had come by then. */
  #pendingIo(since: number): Work[] {
    const requests = process.getActiveResourcesInfo().filter((kind) => isRequest.test(kind)).length
    // The parent inspects a kid that hangs.
    const debuggerPort = Number(new URL(url() ?? 'ws://none').port)
    const unreferenced = new Set(
      this.#sockets.unreferenced.map(({ localPort = 0, remoteAddress = '', remotePort = 0 }) =>
        nameOf({ localPort, remoteHost: remoteAddress, remotePort }),
      ),
    )
    // A library may unref the connection of a request, as fetch() does.
    const awaited = [
      ...awaitedAnswers(since).filter((each) => !unreferenced.has(nameOf(each))),
      ...this.#requests.awaited,
    ].filter(({ localPort }) => !this.#ports.has(localPort) && localPort !== debuggerPort)
    const answers = [...new Map(awaited.map((each) => [nameOf(each), each]))]
      .filter(([name]) => !this.#subscriptions.has(name))
      .map(([, { remoteHost, remotePort }]) => placeOf(remoteHost, remotePort))
    const paths = this.#sockets.awaitedPaths.map((path) => `unix:${path}`)
    return [
      ...(requests > 0
        ? [{ what: 'file I/O, DNS lookups or new connections', count: requests }]
        : []),
      ...[...answers, ...paths].map((peer) => one(`a response from ${peer}`)),
    ]
  }
}

function one(what: string): Work {
  return { what, count: 1 }
}

function describeTimers(count: number): Work {
  const more = count === maxCountedTimers ? ' or more' : ''
  return { what: count === 1 ? 'a timer' : `${count}${more} timers`, count }
}

function nameOf({ localPort, remoteHost, remotePort }: Awaited): string {
  return `${localPort} ${placeOf(remoteHost, remotePort)}`
}
