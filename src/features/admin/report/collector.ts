/**
 * Collects all the data that the admin interface shows. Samples once per second, even if no client
 * is connected.
 */

import { performance } from 'node:perf_hooks'
import { queuedInKids } from '../../../core/listeners/newest-first.js'
import type { ParentView } from '../../../parent/loop/parent-view.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import { isRunning } from '../../../parent/server/states.js'
import type { ClientCounts } from '../acceptor.js'
import type { AdminInputs, LoggedOverload } from '../inputs.js'
import { findServerProjects, type Project } from '../project.js'
import { BalancerWeight } from './balancer-weight.js'
import { CrashTracker } from './crashes.js'
import { DrainCuts } from './drain-cuts.js'
import { EventFeed } from './event-feed.js'
import { isFailing } from './failing.js'
import { IdleBackoff } from './idle-backoff.js'
import { ProcessSampler } from './processes.js'
import { SampleHistory, takeSample } from './samples.js'

export class StatusCollector {
  readonly server: ServerView
  readonly inputs: AdminInputs
  readonly clients: ClientCounts = { dropped: 0, refused: 0 }
  readonly samples = new SampleHistory()
  readonly processes = new ProcessSampler()
  /** The weight that the agent-check reports. */
  readonly weight = new BalancerWeight()
  readonly crashes = new CrashTracker()
  readonly history: ServerHistory
  readonly feed: EventFeed
  readonly drainCuts: DrainCuts
  readonly #idleBackoff = new IdleBackoff()
  #overloadEpisode: LoggedOverload | undefined
  #projects: readonly Project[] | undefined

  constructor(server: ServerView, inputs: AdminInputs) {
    this.server = server
    this.inputs = inputs
    this.history = new ServerHistory(server)
    this.drainCuts = new DrainCuts(server)
    this.feed = new EventFeed(server, this.clients)
    // Find the projects early, because a deploy may delete their directories later.
    const findProjects = () => {
      this.#projects = this.#findProjects()
    }
    server.on('ready', findProjects).on('reload', findProjects)
  }

  get projects(): readonly Project[] {
    return this.#projects ?? this.#findProjects()
  }

  #findProjects(): readonly Project[] {
    return findServerProjects(this.server.options, this.server.service?.files())
  }

  /** Whether no kid is up and none can start, at the first start or later. */
  get isFailing(): boolean {
    const { parent, state } = this.server
    if (parent === undefined) return false
    const { everUp, failedAttempts } = parent.state.pool
    if (state === 'starting') return !everUp && failedAttempts > 0
    if (!isRunning(state)) return false
    return isFailing(parent.state, countWaitingConnections(parent), performance.now())
  }

  /** Takes one sample of all figures. */
  sample(): void {
    const { server, processes } = this
    const { requests } = this.inputs
    const { parent } = server
    if (parent === undefined) return
    this.#checkOverload()
    if (this.#idleBackoff.maySkipReading(parent.state, processes)) requests.repeatSample()
    else this.#readKids(parent)
    const sample = takeSample(
      parent.state,
      countWaitingConnections(parent),
      processes,
      requests.requestsOver(1),
    )
    this.samples.add(sample, (seconds) => requests.requestsOver(seconds))
  }

  #readKids(parent: ParentView): void {
    const sampledAt = performance.now()
    this.processes.sample(parent)
    this.inputs.requests.sample((kid) => {
      // In a large pool, only some kids have just had /proc read.
      const usage = this.processes.usageOfKid(kid)
      return usage !== undefined && usage.at >= sampledAt ? usage.mainCpu : undefined
    })
  }

  #checkOverload(): void {
    const previousEpisode = this.#overloadEpisode
    this.#overloadEpisode = this.inputs.loggedOverload()
    const isOverloaded = this.#overloadEpisode !== undefined
    const changedAt = this.#overloadEpisode?.since ?? previousEpisode?.last
    if (isOverloaded === (previousEpisode !== undefined) || changedAt === undefined) return
    this.feed.add('overload', {
      at: Math.round(Date.now() - performance.now() + changedAt),
      on: isOverloaded,
    })
  }

  /** Updates the balancer weight from the current load. */
  updateWeight(): void {
    const { parent } = this.server
    if (parent !== undefined) this.weight.update(parent.state, countWaitingConnections(parent))
  }

  /** The reason why the server should get no new connections, or undefined if it is ready. */
  unreadyReason(): string | undefined {
    const { state, parent, hasHandedOver } = this.server
    if (hasHandedOver) return 'has handed over to another parent'
    if (parent === undefined || state === 'starting') return 'is starting'
    if (parent.state.phase === 'parked') return 'is parked'
    if (!isRunning(state)) return 'is stopping'
    if (this.isFailing) return 'has no kid, and none can start'
    const { unreadyAfter } = this.server.options
    const { began } = parent.state.overload
    const overloadMs = began === undefined ? 0 : performance.now() - began
    if (unreadyAfter === undefined || overloadMs < unreadyAfter) return undefined
    return `has been overloaded for ${Math.round(overloadMs / 100) / 10} s`
  }
}

/** Counts the connections that wait in all backlogs and in the kids' queues. */
function countWaitingConnections(parent: ParentView): number {
  return parent
    .depths()
    .reduce((sum, depth) => sum + Math.max(0, depth), queuedInKids(parent.state))
}

/*
 * Counts a server's reloads and overloads, and keeps the results of recent reloads. Times are epoch
 * milliseconds.
 */

const maxReloads = 20

export class ServerHistory {
  readonly startedAt = Date.now()
  /** When the current generation began to serve. */
  generationSince = this.startedAt
  /**
   * Reload results, newest first, each with the generation that served afterwards and the reason
   * for a failure.
   */
  reloads: readonly { at: number; ok: boolean; generation: number; reason: string }[] = []
  reloadsDone = 0
  reloadsFailed = 0
  /** How many overloads were reported. */
  overloads = 0

  constructor(server: ServerView) {
    server.on('reload', ({ generation }) => {
      this.reloadsDone++
      this.generationSince = this.#recordReload(true, generation, '')
    })
    server.on('reloadFailed', ({ reason }) => {
      this.reloadsFailed++
      this.#recordReload(false, server.parent?.state.generations.current ?? 1, reason)
    })
    server.on('overload', ({ on }) => {
      if (on) this.overloads++
    })
  }

  #recordReload(ok: boolean, generation: number, reason: string): number {
    const timestamp = Date.now()
    this.reloads = [{ at: timestamp, ok, generation, reason }, ...this.reloads].slice(0, maxReloads)
    return timestamp
  }
}
