/**
 * Collects all the data that the admin interface shows. Samples once per second, even if no client
 * is connected.
 */

import { performance } from 'node:perf_hooks'
import type { KidEnding } from '../../../core/events.js'
import { countQueuedInKids } from '../../../core/listeners/newest-first.js'
import { isInCrashLoop } from '../../../core/pool/crash-loop.js'
import type { KidExit } from '../../../parent/kids/kid-process.js'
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
import { IdleBackoff } from './idle-backoff.js'
import { ProcessSampler } from './processes.js'
import { SampleHistory, takeSample } from './samples.js'
import { isPoolFailingToStart } from './start-failure.js'
import type { UpgradeReport } from './upgrade-report.js'

export class StatusCollector {
  readonly server: ServerView
  readonly inputs: AdminInputs
  readonly adminClientCounts: ClientCounts = { dropped: 0, refused: 0 }
  readonly sampleHistory = new SampleHistory()
  readonly processSampler = new ProcessSampler()
  /** The weight that the agent-check reports. */
  readonly balancerWeight = new BalancerWeight()
  readonly crashTracker = new CrashTracker()
  readonly history: ServerHistory
  readonly eventFeed: EventFeed
  readonly drainCuts: DrainCuts
  readonly #idleBackoff = new IdleBackoff()
  #overloadEpisode: LoggedOverload | undefined
  #projects: readonly Project[] | undefined

  constructor(server: ServerView, inputs: AdminInputs) {
    this.server = server
    this.inputs = inputs
    this.history = new ServerHistory(server)
    this.drainCuts = new DrainCuts(server)
    this.eventFeed = new EventFeed(server, this.adminClientCounts)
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
    return findServerProjects(this.server.options, this.server.service?.configFiles())
  }

  /** Whether no kid is up and none can start, at the first start or later. */
  get isFailingToStart(): boolean {
    const { parent, state } = this.server
    if (parent === undefined) return false
    const { hasEverBeenUp, failedAttempts } = parent.state.pool
    if (state === 'starting') return !hasEverBeenUp && failedAttempts > 0
    if (!isRunning(state)) return false
    return isPoolFailingToStart(parent.state, countWaitingConnections(parent), performance.now())
  }

  /** Whether kids keep crashing. False if they no longer even start. */
  get isCrashing(): boolean {
    const pool = this.server.parent?.state.pool
    if (pool === undefined || !isInCrashLoop(pool.crashLoop, performance.now())) return false
    return pool.budget.deaths.length === 0 || !this.isFailingToStart
  }

  recordExit(kid: number, exit: KidExit, ending: KidEnding): void {
    const { parent, options } = this.server
    this.drainCuts.onKidExit(kid)
    if (ending === 'finished' && options.autoRestart === 'off') return
    this.crashTracker.recordExit(kid, exit, ending, parent?.processOf(kid)?.output)
  }

  recordUpgrade(state: UpgradeReport['state'], reason?: string): void {
    this.history.upgrade = { state, at: Date.now(), reason }
    this.history.slowStart = undefined
    this.eventFeed.add('upgrade', this.history.upgrade)
  }

  /** Takes one sample of all figures. */
  takeSample(): void {
    const { server, processSampler } = this
    const { requestStatistics } = this.inputs
    const { parent } = server
    if (parent === undefined) return
    this.#checkOverload()
    if (this.#idleBackoff.maySkipReading(parent.state, processSampler))
      requestStatistics.repeatLastSample()
    else this.#sampleKids(parent)
    const sample = takeSample(
      parent.state,
      countWaitingConnections(parent),
      processSampler,
      requestStatistics.requestStatsOver(1),
    )
    this.sampleHistory.add(sample, (seconds) => requestStatistics.requestStatsOver(seconds))
  }

  #sampleKids(parent: ParentView): void {
    const sampledAt = performance.now()
    this.processSampler.sampleProcesses(parent)
    this.inputs.requestStatistics.takeSample((kid) => {
      // In a large pool, only some kids have just had /proc read.
      const usage = this.processSampler.usageOfKid(kid)
      return usage !== undefined && usage.sampledAt >= sampledAt ? usage.mainThreadCpuMs : undefined
    })
  }

  #checkOverload(): void {
    const previousEpisode = this.#overloadEpisode
    this.#overloadEpisode = this.inputs.currentOverload()
    const isOverloaded = this.#overloadEpisode !== undefined
    const changedAt = this.#overloadEpisode?.beganAt ?? previousEpisode?.lastSeenAt
    if (isOverloaded === (previousEpisode !== undefined) || changedAt === undefined) return
    this.eventFeed.add('overload', {
      at: Math.round(Date.now() - performance.now() + changedAt),
      on: isOverloaded,
    })
  }

  /** Updates the balancer weight from the current load. */
  updateWeight(): void {
    const { parent } = this.server
    if (parent !== undefined)
      this.balancerWeight.update(parent.state, countWaitingConnections(parent))
  }

  /** The reason why the server should get no new connections, or undefined if it is ready. */
  unreadyReason(): string | undefined {
    const { state, parent, hasHandedOver } = this.server
    if (hasHandedOver) return 'has handed over to another parent'
    if (parent === undefined || state === 'starting') return 'is starting'
    if (parent.state.phase === 'parked') return 'is parked'
    if (!isRunning(state)) return 'is stopping'
    if (this.isFailingToStart) return 'has no kid, and none can start'
    const { unreadyAfter } = this.server.options
    const { beganAt } = parent.state.overload
    const overloadMs = beganAt === undefined ? 0 : performance.now() - beganAt
    if (unreadyAfter === undefined || overloadMs < unreadyAfter) return undefined
    return `has been overloaded for ${Math.round(overloadMs / 100) / 10} s`
  }
}

/** Counts the connections that wait in all backlogs and in the kids' queues. */
function countWaitingConnections(parent: ParentView): number {
  return parent
    .backlogLengths()
    .reduce((sum, depth) => sum + Math.max(0, depth), countQueuedInKids(parent.state))
}

const maxReloads = 20

export interface ReloadRecord {
  readonly at: number
  readonly ok: boolean
  /** The generation that served afterwards. */
  readonly generation: number
  /** Why it has failed or was canceled; otherwise empty. */
  readonly reason: string
  readonly isRollback?: boolean
  readonly isCanceled?: boolean
}

/**
 * Counts a server's reloads and overloads, and keeps the latest reloads and losses. Times are epoch
 * milliseconds.
 */
export class ServerHistory {
  readonly startedAt = Date.now()
  /** When the current generation began to serve. */
  generationSince = this.startedAt
  /** Newest first. */
  reloads: readonly ReloadRecord[] = []
  reloadsDone = 0
  reloadsFailed = 0
  reloadsCanceled = 0
  /** Undefined if this parent has seen none. */
  upgrade?: UpgradeReport
  /** How many overloads were reported. */
  overloads = 0
  /** The log line on what a slow start is still waiting for. */
  slowStart?: string | undefined
  lastLostAt?: number
  lastShedAt?: number
  /** The last kill that nobody has asked for. */
  lastKill?: { readonly at: number; readonly kid: number; readonly reason: string }
  /** The generation that `generationSince` refers to. */
  #generation = 1

  constructor(server: ServerView) {
    server.on('reload', ({ generation }) => {
      this.#recordGeneration(generation)
      // Nobody has asked for a reload if the kids start again after a failed upgrade.
      if (server.reloadKind === 'restore') return
      this.reloadsDone++
      const kind = server.reloadKind === 'rollback' && { isRollback: true }
      this.#recordReload({ ok: true, generation, reason: '', ...kind })
    })
    server.on('reloadFailed', (failure) => {
      const generation = server.parent?.state.generations.current ?? 1
      // Without old kids to return to, the generation of a failed reload stays.
      this.#recordGeneration(generation)
      if (server.reloadKind === 'restore') return
      if (failure.isCanceled) this.reloadsCanceled++
      else this.reloadsFailed++
      this.#recordReload({ ok: false, generation, ...failure })
    })
    server.on('overload', ({ on }) => {
      if (on) this.overloads++
    })
    server.on('slowStart', ({ message }) => {
      // The report has the current text for that wait.
      if (server.parent?.state.predrain === undefined) this.slowStart = message
    })
    for (const progress of ['spawn', 'idle', 'reload', 'reloadFailed'] as const)
      server.on(progress, () => {
        this.slowStart = undefined
      })
    server.on('lost', ({ lost }) => {
      if (lost > 0) this.lastLostAt = Date.now()
    })
    server.on('shed', () => {
      this.lastShedAt = Date.now()
    })
    server.on('kill', ({ kid, reason }) => {
      if (reason !== 'asked') this.lastKill = { at: Date.now(), kid, reason }
    })
  }

  #recordGeneration(generation: number): void {
    if (generation !== this.#generation) this.generationSince = Date.now()
    this.#generation = generation
  }

  #recordReload(result: Omit<ReloadRecord, 'at'>): void {
    this.reloads = [{ at: Date.now(), ...result }, ...this.reloads].slice(0, maxReloads)
  }
}
