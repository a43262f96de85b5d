/** The parent: connects the accept loop with the server's options, releases and features. */

import type { CanaryCheck, Effect, Event } from '../../core/events.js'
import type { KidNumber, ListenerNumber } from '../../core/id-types.js'
import { isDrainingOrStopping } from '../../core/kids/drain-terms.js'
import { maxShedPerTurn } from '../../core/listeners/overload.js'
import { isFrozenUntilReload } from '../../core/pool/freeze.js'
import type { Options } from '../../options/registry.js'
import { usesBuiltinKid } from '../../options/serve-target.js'
import { type Command, formatCommand, type HeapCommand } from '../../protocol/commands.js'
import { rejectsCodeCache } from '../../system/processes/code-cache.js'
import { closeKidFiles, type KidFiles, openKidFiles } from '../../system/processes/kid-files.js'
import { releaseFreeMemory } from '../../system/processes/own-memory.js'
import type { Listener } from '../../system/sockets/listeners.js'
import { readTimeScale } from '../../system/time-scale.js'
import type { KidProcess } from '../kids/kid-process.js'
import type { KidIdentifiers } from '../kids/spawn/kid-spec.js'
import type { Release } from '../kids/spawn/release.js'
import { AcceptLoop } from './accept-loop.js'
import { DrainTermsSender } from './drain-terms.js'
import type { KidActivity, ServerFeatures } from './features.js'
import { pingSilentKids } from './liveness.js'
import type { ParentEvents } from './parent-events.js'
import { createSystemIo, type SpawnRequest } from './parent-io.js'
import type { ParentView } from './parent-view.js'
import { createPauseDetector } from './pauses.js'
import type { Releases } from './releases.js'
import { buildCoreSettings } from './settings.js'

/**
 * How often the parent polls its listeners and the memory of kids, for which there are no events.
 */
const tickIntervalMs = 1_000

export class Parent extends AcceptLoop implements ParentView {
  /** The open files that kids are started from. */
  readonly files: KidFiles
  /**
   * The release of each generation. A draining generation keeps its release until its last kid
   * exits.
   */
  readonly releases: Releases
  readonly #callbacks: ParentEvents
  readonly #features: ServerFeatures
  readonly #detectPause = createPauseDetector(tickIntervalMs, readTimeScale())
  readonly #drainTerms = new DrainTermsSender(this.state, (command, kid) =>
    this.#sendToOwnKid(command, kid),
  )
  #nextMemoryCheckAt = Number.NEGATIVE_INFINITY
  #tickTimer: NodeJS.Timeout | undefined

  /**
   * Takes ownership of the listeners, and closes them when the server stops. `firstKid` is set only
   * for the new parent of an upgrade.
   * @throws SystemError if the process is out of file descriptors
   */
  constructor(
    releases: Releases,
    listeners: readonly Listener[],
    on: ParentEvents,
    features: ServerFeatures,
    firstKid?: number,
  ) {
    const settings = buildCoreSettings(releases.releaseOf(1).options, listeners, readTimeScale())
    // The old parent waits for the result of an upgrade, and keeps serving if it fails.
    if (firstKid !== undefined) settings.retriesStart = false
    super(createSystemIo(), settings, listeners, on, firstKid ?? 1)
    const { serves, options } = releases.releaseOf(1)
    const withCodeCache = serves.kind === 'app' && !rejectsCodeCache(options.nodeArgs)
    this.files = openKidFiles({ withCodeCache })
    this.#callbacks = on
    this.releases = releases
    this.#features = features
    this.loadReader = features.load
  }

  /** Starts the loop. The first turn spawns the first kid. */
  start(): void {
    // This timer also keeps the process alive while it is parked, with no kids and no watches.
    this.#tickTimer = setInterval(() => this.tick(), tickIntervalMs)
    this.requestTurn()
  }

  /**
   * Replaces all kids, which makes `release` current if it succeeds. The result is one of the
   * effects `reloaded`, `reloadFailed`, `reloadStuck`, `reloadRefused`, `canaryFailed` and
   * `canaryAborted`. Do not call this again before then.
   */
  reload(release: Release, check?: CanaryCheck, drainsFirst = false): void {
    const settings = buildCoreSettings(release.options, this.listeners, readTimeScale())
    this.pullJournals()
    this.releases.pruneGenerations(this.state)
    // Add the release before the step that spawns kids. If the core refuses the reload, it stays
    // unused.
    this.releases.add(this.state, release)
    this.dispatch({ type: 'reload', settings, check, drainsFirst })
  }

  /**
   * Marks a generation's release as failed. If the old generation is restored, call this
   * afterwards.
   */
  rejectRelease(generation: number, failedAt?: 'start'): void {
    this.releases.markFailed(this.state, generation)
    if (generation !== this.state.generations.current) {
      this.rejectReleaseDirectory(this.releases.releaseOf(generation).directory, failedAt)
    } else if (failedAt === undefined) this.releases.markCurrentFailed(this.state)
  }

  /**
   * Marks the code in a directory as failed. Freezes the pool if new kids would load that code.
   * Code that only failed to start may be good, but that does not overrule an earlier verdict.
   */
  rejectReleaseDirectory(directory: string, failedAt?: 'start'): void {
    const thawsOnStart = failedAt === 'start' && !isFrozenUntilReload(this.state)
    if (this.releases.recordRejection(this.state, directory, thawsOnStart))
      this.dispatch({ type: 'freeze', thawsOnStart })
  }

  /** Sends a command (see commands.ts) to all of our own kids, or to `only`. */
  sendCommand(type: 'closing' | 'proceed' | HeapCommand, only?: KidNumber): void {
    for (const kid of only === undefined ? this.state.kids.keys() : [only])
      this.#sendToOwnKid({ type }, kid)
  }

  /** Returns whether the kid has a process. */
  #sendToOwnKid(command: Command, number: KidNumber): boolean {
    const kid = this.state.kids.get(number)
    const process = this.actions.processOf(number)
    if (kid !== undefined && usesBuiltinKid(this.optionsOfGeneration(kid.generation).serves))
      process?.pipes?.send(formatCommand(command))
    return process !== undefined
  }

  /** Pings the kids now, to find out which are blocked: see liveness.ts. */
  pingSilentKids(): Promise<void> {
    this.pullJournals()
    return pingSilentKids(this, this.actions)
  }

  /** Sends a signal to a kid. Returns false if its process is gone. */
  signalKid(kid: KidNumber, signal: NodeJS.Signals): boolean {
    const process = this.actions.processOf(kid)
    if (process === undefined || !this.state.kids.has(kid)) return false
    process.signal(signal)
    return true
  }

  /**
   * Sheds a batch of a listener's waiting connections, small enough not to block the event loop.
   * Returns how many were closed.
   */
  shedConnections(listener: ListenerNumber): number {
    const before = this.state.counters.shed
    const depth = this.backlogLengths()[listener] ?? 0
    if (depth > 0) {
      this.dispatch({ type: 'shedConnections', listener, count: Math.min(depth, maxShedPerTurn) })
    }
    return this.state.counters.shed - before
  }

  /**
   * Registers a listener that an app has opened or reopened, and returns its number. It may take
   * the number of a closed listener (`replaces`).
   */
  addListener(listener: Listener, replaces?: ListenerNumber): ListenerNumber {
    if (replaces !== undefined) this.listeners[replaces] = listener
    if (!this.listeners.includes(listener)) this.listeners.push(listener)
    const number = this.listeners.indexOf(listener)
    this.actions.addListener(number)
    this.#features.listenerGuard?.watchListener(number, listener)
    const { address, depthKnown } = listener
    const port = address.kind === 'tcp' ? address.port : undefined
    this.dispatch({ type: 'opened', listener: number, depthKnown, port })
    return number
  }

  /**
   * Shuts the listeners that no app serves. They had to stay open while the old parent was
   * using them.
   */
  shutUnservedListeners(): void {
    for (const { number, open } of this.state.listeners) {
      if (!open) this.actions.performEffect({ type: 'shutListener', listener: number })
    }
  }

  /** Records that a kid's app has started or stopped serving a listener. */
  setKidListening(kid: KidNumber, listener: ListenerNumber, on: boolean): void {
    this.dispatch({ type: 'listeningChanged', kid, listener, on })
  }

  /** The options in effect: those of the current generation. */
  get options(): Options {
    return this.optionsOfGeneration(this.state.generations.current)
  }

  /** Settles when the output of the kids that have died so far has been read. */
  get outputFlushed(): Promise<void> {
    return this.actions.outputFlushed
  }

  /** The pid of a kid, if it has a process. */
  pidOf(kid: KidNumber): number | undefined {
    return this.actions.processOf(kid)?.pid
  }

  /** A kid's process, if it has one. */
  processOf(kid: KidNumber): KidProcess | undefined {
    return this.actions.processOf(kid)
  }

  /** See `Actions.whileUnwatched`. */
  whileUnwatched(listener: ListenerNumber, callback: () => void): void {
    this.actions.withListenerUnwatched(listener, callback)
  }

  override getKidActivity(kid: KidNumber): KidActivity {
    return Object.assign({}, ...this.#features.hooks.map((each) => each.getKidActivity?.(kid)))
  }

  prepareSpawn(identifiers: KidIdentifiers): SpawnRequest {
    const release = this.releases.releaseForKid(this.state, identifiers)
    const { options } = release
    const kid = { options, release, listeners: this.listeners, files: this.files, identifiers }
    const { hooks, apps } = this.#features
    return { kid, resourceFactories: hooks, launcher: apps?.launcherFor(kid) }
  }

  override beforeKill(kid: KidNumber): void {
    this.#features.processActivity?.sampleKid(kid)
  }

  mayBeInDebugger(generation: number): boolean {
    return this.optionsOfGeneration(generation).inspectKids !== undefined
  }

  get overloadReply(): string | undefined {
    return this.options.overloadReply
  }

  protected override beforeStep(event: Event, now: number): void {
    this.#features.timings?.beforeStep(this.state, event, now)
    // A reload drains a kid for its memory, so it must not act on an outdated reading.
    if (event.type === 'reload' || (this.state.rollout !== undefined && isKidUpOrGone(event)))
      this.#nextMemoryCheckAt = Number.NEGATIVE_INFINITY
  }

  /** A drain reads its terms in its first tick, so they precede the command that starts it. */
  protected override beforeEffects(event: Event, effects: readonly Effect[]): void {
    const isDue = event.type === 'turn' && isDrainingOrStopping(this.state)
    if (isDue || effects.some(startsDrain)) this.#drainTerms.sendChanges()
  }

  protected override prepareTurn(now: number): void {
    if (now < this.#nextMemoryCheckAt) return
    const memory = this.#features.memory?.readMemory()
    // Until the first kid is up, the size of a kid is unknown. So check again in every turn.
    this.#nextMemoryCheckAt = memory?.kidAverageBytes === 0 ? now : now + tickIntervalMs
    this.dispatch({ type: 'memory', memory })
  }

  /** The options of a generation. */
  optionsOfGeneration(generation: number): Options {
    return this.releases.releaseOf(generation).options
  }

  override tick(): void {
    super.tick()
    this.releases.logMovedSymlink(this.state)
    for (const feature of this.#features.hooks) feature.onTick?.()
    releaseFreeMemory()
    const pause = this.#detectPause()
    if (pause !== undefined) this.#callbacks.onResumedFromPause(pause)
  }

  protected override end(): void {
    super.end()
    clearInterval(this.#tickTimer)
    this.actions.lingeringClose.closeAll()
    closeKidFiles(this.files)
  }
}

function startsDrain({ type }: Effect): boolean {
  return type === 'leave' || type === 'quit'
}

function isKidUpOrGone(event: Event): boolean {
  return event.type === 'reaped' || (event.type === 'status' && event.status.type === 'idle')
}
