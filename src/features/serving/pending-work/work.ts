/**
 * Reports the work that an app does outside of its responses, such as mail and webhooks. In this
 * folder, "app" also stands for a handler module.
 */

import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import type { PendingWorkScope } from '../../../kid/lifecycle/drain-rules/facts.js'
import {
  canFinishInTime,
  isAwaitedWork,
  isRequestWork,
  type PendingItem,
} from '../../../kid/lifecycle/drain-rules/pending-items.js'
import type { TrackedWork } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { kidTimerMark } from '../../../kid/runtime/loop/kid-io.js'
import { MAX_RETIRE_DELAY_MS } from '../../../protocol/limits.js'
import { countLoopRequests } from '../../../system/event-loop.js'
import { measureCpuUsage } from '../../../system/processes/busy-time.js'
import { ChildProcesses } from './child-processes.js'
import { findReferencedHandles } from './handles.js'
import { AwaitedResponses, type ListeningPorts } from './responses.js'
import { PendingTimers, type WorkHistory } from './timers.js'
import { WorkerThreads } from './worker-threads.js'

/** The process counts as computing if its threads are busy for this share of the time. */
const minBusyCpuShare = 0.2

const computation: PendingItem = { description: 'a computation', count: 1 }

const recentPollMs = 200

/** For how long a surplus kid watches for a computation. */
const cpuSampleMs = 50

/** With `waitForWork: 'off'` nothing shows that a listener is done, so it gets all the time. */
export const untrackedAppWork: TrackedWork = {
  poll: (pause) =>
    pause().then(() => [{ description: 'whatever keeps the event loop alive', count: 1 }]),
}

export class PendingWork implements TrackedWork {
  readonly #responses: AwaitedResponses
  readonly #timers = new PendingTimers()
  readonly #children = new ChildProcesses()
  readonly #workers = new WorkerThreads()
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
  constructor(kid: KidProcess, listeningPorts: ListeningPorts) {
    this.#responses = new AwaitedResponses(listeningPorts)
    kid.handleDependencies.signal.addEventListener('abort', () =>
      subscribe('http.server.response.finish', () => kid.drain.onResponse()),
    )
  }

  get outboundSockets(): Socket[] {
    return this.#responses.outboundSockets
  }

  /** Whatever is pending when the kid comes up is background work. */
  onKidUp(): void {
    this.#upAt = performance.now()
    this.#responses.onKidUp()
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
    this.#responses.markRequestsAsBackgroundWork()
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

  /** Whether a surplus kid has more than background work. */
  async isWorking(): Promise<boolean> {
    if (!(await this.#hasWorkOfSurplusKid())) return false
    this.#recordWorkBeforeDrain()
    return true
  }

  peek(scope: PendingWorkScope): PendingItem[] {
    const pending = this.#listPending(scope, performance.now())
    if (pending.filter(isRequestWork).some(isAwaitedWork)) this.#recordWorkBeforeDrain()
    return pending
  }

  suspendIntervals(mayRun: () => boolean): void {
    this.#timers.suspendIntervals(mayRun)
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
    if (this.#responses.hasBusyQueueWorker) return true
    const scope = scopeOfSurplusKid(startedAt, this.#upAt)
    return this.#listPending(scope, startedAt, newWorkHistory()).some(isAwaitedWork)
  }

  /**
   * Such work ends before the drain can see it, and may leave a debounced save that looks like a
   * loop, or data for an interval to flush. So it counts as having lasted until the next poll.
   */
  #recordWorkBeforeDrain(): void {
    this.#wasWorking = true
    this.#hasRequestWork = true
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
      ...this.#responses.listPending(scope, referenced, since),
      ...this.#timers.listPending(scope, history),
      ...this.#children.listPending(scope, referenced),
      ...this.#workers.listPending(scope, referenced),
    ].filter(({ count }) => count > 0)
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
    oneWayDeadline: now,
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

function kindOf({ kind, description }: PendingItem): string {
  return kind ?? description
}
