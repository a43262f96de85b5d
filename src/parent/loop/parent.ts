/** The parent: what it does beside its rounds, by the options of the server. One for each server. */

import type { Check, Event } from '../../core/events.js'
import { shedBurst } from '../../core/listeners/overload.js'
import type { KidNumber, ListenerNumber } from '../../core/numbers.js'
import type { Options } from '../../options/registry.js'
import { isOwn } from '../../options/serves.js'
import { formatCommand } from '../../protocol/commands.js'
import { closeKidFiles, openKidFiles } from '../../system/processes/kid-files.js'
import type { Listener } from '../../system/sockets/listeners.js'
import type { Release } from '../kids/spawn/release.js'
import type { KidNumbers } from '../kids/spawn/wanted-kid.js'
import type { Attached, Occupation } from './attached.js'
import type { ParentEvents } from './parent-events.js'
import { findPauses } from './pauses.js'
import type { Releases } from './releases.js'
import { rollCall } from './roll-call.js'
import { Rounds } from './rounds.js'
import { settingsOf } from './settings.js'
import { realWorld, type Wanted } from './world.js'

/** How often the parent checks its listeners and the memory of kids, in milliseconds. No event reports these. */
const lookEvery = 1_000

export class Parent extends Rounds {
  /** The files that kids are started from. */
  readonly files = openKidFiles()
  /** What each generation starts from. A leaving generation keeps its release until it is gone. */
  readonly releases: Releases
  readonly #on: ParentEvents
  readonly #attached: readonly Attached[]
  readonly #observers: readonly NonNullable<Attached['see']>[]
  readonly #findPause = findPauses(lookEvery)
  #memoryLookAt = Number.NEGATIVE_INFINITY
  #everySecond: NodeJS.Timeout | undefined

  /**
   * Takes over the listeners. It closes them when the server stops. `attached` take part in what it does.
   * @throws SystemError if there are no descriptors
   */
  constructor(
    releases: Releases,
    listeners: readonly Listener[],
    on: ParentEvents,
    attached: readonly Attached[],
    firstKid = 1,
  ) {
    super(realWorld(), settingsOf(releases.of(1).options, listeners), listeners, on, firstKid)
    this.#on = on
    this.releases = releases
    this.#attached = attached
    this.#observers = attached.flatMap((each) => each.see?.bind(each) ?? [])
  }

  /** Begins. The first turn spawns the first kid. */
  start(): void {
    // A parked parent has no kids and watches nothing. This timer keeps the process alive.
    this.#everySecond = setInterval(() => this.lookAround(), lookEvery)
    this.ask()
  }

  /**
   * Replaces all kids. `release` is in force if the reload succeeds. The effects `reloaded`, `reloadFailed`, `reloadStuck`,
   * `canaryFailed` and `canaryAborted` report the result. Call this again only after one of them.
   */
  reload(release: Release, check?: Check): void {
    const settings = settingsOf(release.options, this.listeners)
    for (const generation of this.releases.prune(this.state)) {
      for (const each of this.#attached) each.forget?.(generation)
    }
    // Before the step that spawns kids. If the core refuses the reload, the release is not used.
    this.releases.add(this.state, release)
    this.tell({ type: 'reload', settings, check })
  }

  /** A generation has failed. Call this when the old one is current again, if it will be. */
  rejectRelease(generation: number): void {
    this.releases.noteFailure(this.state, generation)
    if (generation !== this.state.generations.current) {
      this.rejectDirectory(this.releases.of(generation).directory)
    }
  }

  /** The code in a directory has failed. Freezes the pool if its new kids would load that code. */
  rejectDirectory(directory: string): void {
    if (this.releases.reject(this.state, directory)) this.tell({ type: 'freeze' })
  }

  /** Tells our own kids, or only one, what commands.ts says of these words. Call this before the event `stop`. */
  notify(type: 'interrupt' | 'closing' | 'hurry', only?: KidNumber): void {
    const line = formatCommand({ type })
    for (const { number, generation } of this.state.kids.values()) {
      if (!isOwn(this.optionsOf(generation).serves) || (only ?? number) !== number) continue
      this.actions.processOf(number)?.pipes?.send(line)
    }
  }

  /** Finds out which kids hang now: see roll-call.ts. */
  rollCall(): Promise<void> {
    return rollCall(this, this.actions)
  }

  /** Sends a signal to a kid. Returns false if it has no process any more. */
  signal(kid: KidNumber, signal: NodeJS.Signals): boolean {
    const process = this.actions.processOf(kid)
    if (process === undefined || !this.state.kids.has(kid)) return false
    process.signal(signal)
    return true
  }

  /** Closes connections that wait at a listener: a few, because the event loop must go on. Returns how many it were. */
  shed(listener: ListenerNumber): number {
    const before = this.state.counters.shed
    const depth = this.depths()[listener] ?? 0
    if (depth > 0) {
      this.tell({ type: 'turnAway', listener, count: Math.min(depth, shedBurst) })
    }
    return this.state.counters.shed - before
  }

  /** A program has opened a listener, or one that was shut listens again. Returns its number. */
  opened(listener: Listener): ListenerNumber {
    if (!this.listeners.includes(listener)) this.listeners.push(listener)
    const number = this.listeners.indexOf(listener)
    this.actions.opened(number)
    for (const each of this.#attached) each.opened?.(number, listener)
    this.tell({ type: 'opened', listener: number, depthKnown: listener.depthKnown })
    return number
  }

  /** The parent before has gone, and with it the reason to leave listeners open that no program serves. */
  shutAgain(): void {
    for (const { number, open } of this.state.listeners) {
      if (!open) this.actions.perform({ type: 'shutListener', listener: number })
    }
  }

  /** The program of a kid serves a listener, or no longer does. */
  serves(kid: KidNumber, listener: ListenerNumber, on: boolean): void {
    this.tell({ type: 'listens', kid, listener, on })
  }

  /** The options in force: those of the newest generation that was not given up. */
  get options(): Options {
    return this.optionsOf(this.state.generations.current)
  }

  /** The pid of a kid, if it has a process. */
  pidOf(kid: KidNumber): number | undefined {
    return this.actions.processOf(kid)?.pid
  }

  /** What features know of a kid. */
  doing(kid: KidNumber): Occupation {
    return Object.assign({}, ...this.#attached.map((each) => each.doing?.(kid)))
  }

  wanted(numbers: KidNumbers): Wanted {
    const release = this.releases.forKid(this.state, numbers)
    const { options } = release
    const kid = { options, release, listeners: this.listeners, files: this.files, numbers }
    const [launcher] = this.#attached.flatMap((each) => each.launcherFor?.(kid) ?? [])
    return { kid, makers: this.#attached, launcher }
  }

  override condemn(kid: KidNumber): void {
    for (const each of this.#attached) each.condemned?.(kid)
  }

  isDebugged(generation: number): boolean {
    const options = this.optionsOf(generation)
    return this.#attached.some((each) => each.mayPause?.(options))
  }

  get overloadReply(): string | undefined {
    return this.options.overloadReply
  }

  protected override see(event: Event, now: number): void {
    for (const see of this.#observers) see(this.state, event, now)
  }

  protected override prepareTurn(now: number): void {
    if (now < this.#memoryLookAt) return
    const [memory] = this.#attached.flatMap((each) => each.memory?.() ?? [])
    // The first kid that is up tells what a kid needs. So look before others are started.
    this.#memoryLookAt = memory?.ofKid === 0 ? now : now + lookEvery
    this.tell({ type: 'memory', memory })
  }

  /** The options of a generation. */
  optionsOf(generation: number): Options {
    return this.releases.of(generation).options
  }

  override lookAround(): void {
    super.lookAround()
    this.releases.logMovedLink(this.state)
    for (const each of this.#attached) each.look?.()
    const pause = this.#findPause()
    if (pause !== undefined) this.#on.paused(pause)
  }

  protected override end(): void {
    super.end()
    clearInterval(this.#everySecond)
    this.actions.lingering.closeAll()
    closeKidFiles(this.files)
  }
}
