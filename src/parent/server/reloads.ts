/** Reloads of a server: checks the options, begins, and reports the result. One for each preforker. */

import type { Check } from '../../core/events.js'
import { keepsZero } from '../../core/pool/pool.js'
import { KidError, reasonOf, UsageError } from '../../errors.js'
import { type Options, unchangeable } from '../../options/registry.js'
import { Outcome } from '../kids/outcome.js'
import { pinRelease, type Release } from '../kids/spawn/release.js'
import { checkServerCommand } from '../kids/spawn/server-command.js'
import type { Parent } from '../loop/parent.js'
import { checkRestorable, nextDirectory } from '../loop/releases.js'
import type { NewsOf } from '../news/log-lines.js'
import { describeFailure } from './canary-lines.js'
import { Changes } from './changes.js'
import type { DeadKid } from './early-deaths.js'
import { refuseKidsPlaces } from './kids-places.js'
import type { Life } from './life.js'
import { checkOf, type ReloadMode, validateReloadMode } from './reload-mode.js'

/** A reload has no result, because somebody has ended its canary. The log has said so. */
export class CanaryAbortedError extends UsageError {}

/** What a rollback has done. */
export interface RollbackResult {
  /** The directory of the release that serves now. */
  readonly release: string
  /** The same in a sentence, which also warns if the symlink points to another release. */
  readonly message: string
}

export class Reloads {
  /** The queue of all reloads, and of the upgrades that a service makes. */
  readonly changes = new Changes(() => this.#life.parent?.tell({ type: 'hurry' }))
  readonly #life: Life
  /** Of the kids that are being replaced, or were last. */
  #result = new Outcome()
  /** The signal of their turn. */
  #signal = new AbortController().signal
  /** The last kid that has died of the release under test. */
  #deadCanary: DeadKid | undefined

  constructor(life: Life) {
    this.#life = life
  }

  /** As `Preforker.reload`. Throws UsageError at once if a reload cannot change an option. */
  ask(options: Options | undefined, mode: ReloadMode = {}): Promise<void> {
    validateReloadMode(mode)
    const parent = options === undefined ? this.#runningParent() : this.#check(options)
    return this.changes.ask('reload', async (signal) => {
      // Read only now, because a reload before this one may have changed them. Always a new
      // object: what is read from files for these options must not replace what old kids have.
      if (options === undefined) await this.make(Object.freeze({ ...parent.options }), signal, mode)
      else
        await this.#begin(parent, pinRelease(options), signal, checkOf(options, mode, parent.state))
    })
  }

  /** Reloads now, in the turn that `signal` belongs to: for options that are read only then. Settles and throws as `ask`. */
  make(options: Options, signal: AbortSignal, mode: ReloadMode = {}): Promise<void> {
    const parent = this.#check(options)
    return this.#begin(parent, pinRelease(options), signal, checkOf(options, mode, parent.state))
  }

  /** As `Preforker.promote`. */
  async promote(): Promise<void> {
    const { parent } = this.#life
    if (parent?.state.generations.canary === undefined) {
      throw new UsageError('nothing to promote: no canary is running')
    }
    const result = this.#result
    parent.tell({ type: 'promote' })
    await result.promise
  }

  /** Drains a canary that runs beside the old kids. Returns false if there is none. */
  abortCanary(why: string): boolean {
    const { parent } = this.#life
    if (!parent?.state.generations.canary?.isBeside) return false
    parent.tell({ type: 'abortCanary', why })
    return true
  }

  /** As `Preforker.rollback`. */
  async rollback(): Promise<RollbackResult> {
    const parent = this.#runningParent()
    const { releases, state } = parent
    if (this.abortCanary('a rollback was requested')) {
      parent.rejectRelease(state.generations.last)
      return describeRollback(releases.of(state.generations.current), 'ended the canary, and kept')
    }
    // Chosen now: if a reload under way fails meanwhile, nobody wants to go back two releases.
    const release = releases.rollbackTarget(state.generations.current)
    await this.changes.ask('rollback', async (signal) => {
      const { current, reload } = state.generations
      if (reload !== undefined || releases.of(current) !== release) {
        await this.restore(release, signal)
      }
    })
    const result = describeRollback(release)
    this.#life.announcer.logger.info(result.message)
    return result
  }

  /** Reloads an earlier release as it was, in the turn that `signal` belongs to. */
  async restore(release: Release, signal: AbortSignal): Promise<void> {
    checkRestorable(release)
    await this.#begin(this.#runningParent(), release, signal)
  }

  /** The new options could not be read, or are wrong. */
  refuse(reason: string): void {
    this.#life.announcer.logger.error(`no reload: ${reason}`)
    this.#life.announcer.emit('reloadFailed', { reason })
  }

  /** The new kids have taken over. */
  onReloaded(generation: number): void {
    this.#life.announcer.logger.info(`reloaded: generation ${generation} is serving`)
    this.#life.hasReloaded(true)
    this.#result.settle()
  }

  /** New kids did not come up; `kid` was the one that decided. Logs the reason once their last lines were read. */
  async onFailed(kid: number): Promise<void> {
    const { parent, options } = this.#life
    const result = this.#result
    this.#life.hasReloaded(false)
    const now = whoServes(parent)
    // A lack of descriptors or memory says nothing about the code, and must not freeze the pool.
    if (!this.#life.deaths.wasNotSpawned) parent?.rejectRelease(parent.state.generations.last)
    await parent?.actions.lastWords
    this.#fail(result, this.#life.deaths.whyNoReload(kid, now, options))
  }

  /** A kid has ended. Call this while it still has its record. */
  onKidEnded(dead: DeadKid): void {
    const { kids, generations } = this.#life.parent?.state ?? {}
    const kid = kids?.get(dead.kid)
    if (kid?.generation === generations?.canary?.generation && kid?.isDismissed === false) {
      this.#deadCanary = dead
    }
  }

  /** The new release has failed on real traffic. Reports the evidence, and goes back if it must. */
  async onCanaryFailed(news: NewsOf<'canaryFailed'>): Promise<void> {
    const parent = this.#life.parent as Parent
    const result = this.#result
    const signal = this.#signal
    const dead = this.#deadCanary
    const living = [...parent.state.kids.values()].find(
      ({ generation, slots }) => generation === news.generation && slots > 0,
    )
    const livingOutput = living && parent.actions.processOf(living.number)?.output
    const output = news.failure === 'crashes' ? dead?.output : (livingOutput ?? dead?.output)
    // Unless the canary ran beside the old kids, the new options stay in force for now.
    this.#life.hasReloaded(!news.isBeside)
    parent.rejectRelease(news.generation)
    await parent.actions.lastWords
    const evidence = describeFailure(news, dead, output?.lastError?.message)
    const now = news.isBeside ? whoServes(parent) : await this.#undoSwitch(parent, signal)
    this.#fail(result, new KidError(`reload failed: ${evidence}; ${now}`))
  }

  /** Goes back from a release that has failed after its old kids left. Says what serves now. */
  async #undoSwitch(parent: Parent, signal: AbortSignal): Promise<string> {
    const { current, reload } = parent.state.generations
    if (parent.options.reloadStep === 0) {
      const beside = reload === undefined ? '' : ' beside the remaining old kids'
      return `generation ${current} keeps serving${beside}: with reloadStep 0 there is no automatic rollback`
    }
    try {
      signal.throwIfAborted()
      const { directory } = parent.releases.of(current)
      const release = parent.releases.rollbackTarget(current)
      await this.restore(release, signal)
      parent.rejectDirectory(directory)
      return describeRollback(release).message
    } catch (error) {
      return `${reasonOf(error)}, so generation ${parent.state.generations.current} keeps serving`
    }
  }

  /** Somebody has ended the canary before its verdict. */
  onCanaryAborted({ generation, why }: NewsOf<'canaryAborted'>): void {
    const { parent, announcer, doing } = this.#life
    const reason = `the canary of generation ${generation} has ended, because ${why}`
    this.#life.hasReloaded(parent?.state.generations.current === generation)
    announcer.logger.info({ generation }, reason)
    if (doing === 'running') announcer.emit('reloadFailed', { reason })
    this.#result.settle(new CanaryAbortedError(reason))
  }

  #fail(result: Outcome, error: KidError): void {
    this.#life.announcer.logger.error(error.message)
    this.#life.announcer.emit('reloadFailed', { reason: error.message })
    result.settle(error)
  }

  /** The reload that is under way will have no result, and waiting ones are given up. */
  abandon(why: string): void {
    const reason = new UsageError(why)
    this.#life.hasReloaded(false)
    this.changes.takeBackReloads(reason)
    this.#result.settle(reason)
  }

  #runningParent(): Parent {
    const { parent, doing } = this.#life
    if (parent === undefined || doing === 'draining' || doing === 'quitting') {
      throw new UsageError('only a running server can be reloaded')
    }
    return parent
  }

  #check(options: Options): Parent {
    const parent = this.#runningParent()
    for (const { name, from, to } of unchangeable('upgrade', this.#life.options, options)) {
      throw new UsageError(
        `a reload cannot change ${name}, from ${from} to ${to}: that requires a restart or an upgrade`,
      )
    }
    refuseKidsPlaces(options)
    checkServerCommand(options, this.#life.listeners)
    try {
      this.#life.check(options)
    } catch (error) {
      // The code on disk cannot run, which is known without starting a kid.
      if (error instanceof KidError) {
        this.refuse(reasonOf(error))
        parent.rejectDirectory(pinRelease(options).directory)
      }
      throw error
    }
    return parent
  }

  async #begin(
    parent: Parent,
    release: Release,
    signal: AbortSignal,
    check?: Check,
  ): Promise<void> {
    const preparing = this.#life.prepare('reload', release.options)
    if (preparing.length > 0) {
      await Promise.all(preparing)
      // The server may have been parked or told to stop meanwhile.
      if (signal.aborted) this.#life.hasReloaded(false)
      signal.throwIfAborted()
    }
    this.#life.announcer.logger.info(
      `reloads: starting generation ${parent.state.generations.last + 1}`,
    )
    this.#life.deaths.beginReload()
    // The reload may be over as soon as it has begun.
    const result = new Outcome()
    this.#result = result
    this.#signal = signal
    this.#deadCanary = undefined
    parent.reload(release, check)
    // A change that was requested while the options were read must not wait for a canary.
    if (this.changes.hasWaiting) parent.tell({ type: 'hurry' })
    this.changes.inForce()
    return result.promise
  }
}

function describeRollback(release: Release, did = 'rolled back to'): RollbackResult {
  const { directory, link } = release
  const next = nextDirectory(release)
  const warning =
    next === undefined
      ? ''
      : `; ${link} was not changed and still points to ${next}, which the next reload or restart deploys`
  return { release: directory, message: `${did} ${directory}${warning}` }
}

/** Who serves after a reload that has failed. */
function whoServes(parent: Parent | undefined): string {
  if (parent === undefined) return 'the server has stopped'
  const { kids, generations, settings } = parent.state
  // A pool on demand may have no kids, and starts the next for a client.
  const isEmpty = ![...kids.values()].some(({ stage }) => stage === 'up')
  if (isEmpty && keepsZero(settings)) {
    return 'no kid is serving, and clients are waiting: the parent retries every second'
  }
  const { current, reload } = generations
  const how =
    reload === undefined ? 'keeps serving' : 'serves alongside older kids until the rest come up'
  return `generation ${current} ${how}`
}
