/**
 * Runs a server's reloads and rollbacks: validates the options, starts the reload, and reports the
 * result.
 */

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

/**
 * The reload ended without a result, because its canary was aborted. This has already been logged.
 */
export class CanaryAbortedError extends UsageError {}

/** The result of a rollback. */
export interface RollbackResult {
  /** The directory of the release that is serving now. */
  readonly release: string
  /** A message for the user, which also warns if the symlink points to another release. */
  readonly message: string
}

export class Reloads {
  /** The queue of all reloads, and of a service's upgrades. */
  readonly changes = new Changes(() => this.#life.parent?.tell({ type: 'hurry' }))
  readonly #life: Life
  /** The result of the current or last reload. */
  #result = new Outcome()
  /** The abort signal of that reload. */
  #signal = new AbortController().signal
  /** The last kid of the release under test that has died. */
  #deadCanary: DeadKid | undefined

  constructor(life: Life) {
    this.#life = life
  }

  /**
   * Implements `Preforker.reload`. Throws UsageError synchronously for an option that a reload
   * cannot change.
   */
  ask(options: Options | undefined, mode: ReloadMode = {}): Promise<void> {
    validateReloadMode(mode)
    const parent = options === undefined ? this.#runningParent() : this.#check(options)
    return this.changes.ask('reload', async (signal) => {
      // Read the options only now, because an earlier reload may have changed them. Always copy
      // them: data that is loaded from files for these options must not replace that of the old
      // kids.
      if (options === undefined) await this.make(Object.freeze({ ...parent.options }), signal, mode)
      else
        await this.#begin(parent, pinRelease(options), signal, checkOf(options, mode, parent.state))
    })
  }

  /**
   * Reloads immediately, within the queued change that owns `signal`, for options that are only
   * read at that point. Settles and throws like `request`.
   */
  make(options: Options, signal: AbortSignal, mode: ReloadMode = {}): Promise<void> {
    const parent = this.#check(options)
    return this.#begin(parent, pinRelease(options), signal, checkOf(options, mode, parent.state))
  }

  /** Implements `Preforker.promote`. */
  async promote(): Promise<void> {
    const { parent } = this.#life
    if (parent?.state.generations.canary === undefined) {
      throw new UsageError('nothing to promote: no canary is running')
    }
    const result = this.#result
    parent.tell({ type: 'promote' })
    await result.promise
  }

  /** Aborts a side-by-side canary. Returns false if there is none. */
  abortCanary(why: string): boolean {
    const { parent } = this.#life
    if (!parent?.state.generations.canary?.isBeside) return false
    parent.tell({ type: 'abortCanary', why })
    return true
  }

  /** Implements `Preforker.rollback`. */
  async rollback(): Promise<RollbackResult> {
    const parent = this.#runningParent()
    const { releases, state } = parent
    if (this.abortCanary('a rollback was requested')) {
      parent.rejectRelease(state.generations.last)
      return describeRollback(releases.of(state.generations.current), 'ended the canary, and kept')
    }
    // Choose the target now: if a running reload fails meanwhile, the rollback must not go back two
    // releases.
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

  /** Reloads an earlier release unchanged, within the queued change that owns `signal`. */
  async restore(release: Release, signal: AbortSignal): Promise<void> {
    checkRestorable(release)
    await this.#begin(this.#runningParent(), release, signal)
  }

  /** Reports a reload whose options are unreadable or invalid. */
  refuse(reason: string): void {
    this.#life.announcer.logger.error(`no reload: ${reason}`)
    this.#life.announcer.emit('reloadFailed', { reason })
  }

  /** Completes a reload whose new kids have taken over. */
  onReloaded(generation: number): void {
    this.#life.announcer.logger.info(`reloaded: generation ${generation} is serving`)
    this.#life.hasReloaded(true)
    this.#result.settle()
  }

  /**
   * Fails a reload because `kid` did not come up. The reason is logged once the kids' last output
   * has been read.
   */
  async onFailed(kid: number): Promise<void> {
    const { parent, options } = this.#life
    const result = this.#result
    this.#life.hasReloaded(false)
    const now = whoServes(parent)
    // A shortage of fds or memory says nothing about the code, and must not freeze the pool.
    if (!this.#life.deaths.wasNotSpawned) parent?.rejectRelease(parent.state.generations.last)
    await parent?.actions.lastWords
    this.#fail(result, this.#life.deaths.whyNoReload(kid, now, options))
  }

  /** Remembers a crashed canary kid. Call this while the kid's record still exists. */
  onKidEnded(dead: DeadKid): void {
    const { kids, generations } = this.#life.parent?.state ?? {}
    const kid = kids?.get(dead.kid)
    if (kid?.generation === generations?.canary?.generation && kid?.isDismissed === false) {
      this.#deadCanary = dead
    }
  }

  /**
   * Handles a release that failed on real traffic: reports the evidence, and rolls back if needed.
   */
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
    // Unless the canary ran side by side, the new options stay in effect for now.
    this.#life.hasReloaded(!news.isBeside)
    parent.rejectRelease(news.generation)
    await parent.actions.lastWords
    const evidence = describeFailure(news, dead, output?.lastError?.message)
    const now = news.isBeside ? whoServes(parent) : await this.#undoSwitch(parent, signal)
    this.#fail(result, new KidError(`reload failed: ${evidence}; ${now}`))
  }

  /**
   * Rolls back a release that failed after the old kids were drained. Returns what is serving now.
   */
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

  /** Handles a canary that was aborted before its verdict. */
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

  /** Rejects the running reload and all queued ones. */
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
      // The code on disk is known to be broken, without even starting a kid.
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
      // The server may have been parked or stopped in the meantime.
      if (signal.aborted) this.#life.hasReloaded(false)
      signal.throwIfAborted()
    }
    this.#life.announcer.logger.info(
      `reloads: starting generation ${parent.state.generations.last + 1}`,
    )
    this.#life.deaths.beginReload()
    // Set up the result first, because the reload may finish synchronously.
    const result = new Outcome()
    this.#result = result
    this.#signal = signal
    this.#deadCanary = undefined
    parent.reload(release, check)
    // A change that was queued while the options were being read must not wait for a canary.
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

/** Describes what is serving after a failed reload. */
function whoServes(parent: Parent | undefined): string {
  if (parent === undefined) return 'the server has stopped'
  const { kids, generations, settings } = parent.state
  // An on-demand pool may be empty, and starts a kid for the next client.
  const isEmpty = ![...kids.values()].some(({ stage }) => stage === 'up')
  if (isEmpty && keepsZero(settings)) {
    return 'no kid is serving, and clients are waiting: the parent retries every second'
  }
  const { current, reload } = generations
  const how =
    reload === undefined ? 'keeps serving' : 'serves alongside older kids until the rest come up'
  return `generation ${current} ${how}`
}
