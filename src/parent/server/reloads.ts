/** Reloads of a server: checks the options, begins, and reports the result. One for each preforker. */

import { keepsZero } from '../../core/pool/pool.js'
import { KidError, UsageError } from '../../errors.js'
import { type Options, unchangeable } from '../../options/registry.js'
import { Outcome } from '../kids/outcome.js'
import { pinRelease, type Release } from '../kids/spawn/release.js'
import { checkServerCommand } from '../kids/spawn/server-command.js'
import type { Parent } from '../loop/parent.js'
import { checkRestorable, nextDirectory } from '../loop/releases.js'
import { Changes } from './changes.js'
import { refuseKidsPlaces } from './kids-places.js'
import type { Life } from './life.js'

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

  constructor(life: Life) {
    this.#life = life
  }

  /** As `Preforker.reload`. Throws UsageError at once if a reload cannot change an option. */
  ask(options: Options): Promise<void> {
    const parent = this.#check(options)
    return this.changes.ask('reload', (signal) => this.#begin(parent, pinRelease(options), signal))
  }

  /** Reloads now, in the turn that `signal` belongs to: for options that are read only then. Settles and throws as `ask`. */
  make(options: Options, signal: AbortSignal): Promise<void> {
    return this.#begin(this.#check(options), pinRelease(options), signal)
  }

  /** As `Preforker.rollback`. */
  async rollback(): Promise<RollbackResult> {
    const parent = this.#runningParent()
    const { releases, state } = parent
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
    this.#life.announcer.logger.info(`reloaded: generation ${generation} serves`)
    this.#life.hasReloaded(true)
    this.#result.settle()
  }

  /** New kids did not come up; `kid` was the one that decided. Logs the reason once their last lines were read. */
  async onFailed(kid: number): Promise<void> {
    const { parent, options } = this.#life
    const result = this.#result
    this.#life.hasReloaded(false)
    const now = whoServes(parent)
    parent?.rejectRelease(parent.state.generations.last)
    await parent?.actions.lastWords
    const error = this.#life.deaths.whyNoReload(kid, now, options)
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
      throw new UsageError('only a server that runs can be reloaded')
    }
    return parent
  }

  #check(options: Options): Parent {
    const parent = this.#runningParent()
    for (const { name, from, to } of unchangeable('upgrade', this.#life.options, options)) {
      throw new UsageError(
        `a reload cannot change ${name}, from ${from} to ${to}: that takes a restart or an upgrade`,
      )
    }
    refuseKidsPlaces(options)
    checkServerCommand(options, this.#life.listeners)
    try {
      this.#life.check(options)
    } catch (error) {
      // The code on disk cannot run, which is known without starting a kid.
      if (error instanceof KidError) parent.rejectDirectory(pinRelease(options).directory)
      throw error
    }
    return parent
  }

  async #begin(parent: Parent, release: Release, signal: AbortSignal): Promise<void> {
    const preparing = this.#life.prepare('reload', release.options)
    if (preparing.length > 0) {
      await Promise.all(preparing)
      // The server may have been parked or told to stop meanwhile.
      if (signal.aborted) this.#life.hasReloaded(false)
      signal.throwIfAborted()
    }
    this.#life.announcer.logger.info(
      `reloads: generation ${parent.state.generations.last + 1} starts`,
    )
    this.#life.deaths.beginReload()
    // The reload may be over as soon as it has begun.
    const result = new Outcome()
    this.#result = result
    parent.reload(release)
    this.changes.inForce()
    return result.promise
  }
}

function describeRollback(release: Release): RollbackResult {
  const { directory, link } = release
  const next = nextDirectory(release)
  const warning =
    next === undefined
      ? ''
      : `; ${link} was not changed and still points to ${next}, which the next reload or restart deploys`
  return { release: directory, message: `rolled back to ${directory}${warning}` }
}

/** Who serves after a reload that has failed. */
function whoServes(parent: Parent | undefined): string {
  if (parent === undefined) return 'the server has stopped'
  const { kids, generations, settings } = parent.state
  // A pool on demand may have no kids, and starts the next for a client.
  const isEmpty = ![...kids.values()].some(({ stage }) => stage === 'up')
  if (isEmpty && keepsZero(settings)) {
    return 'nobody serves now, and clients wait: the parent tries again every second'
  }
  const { current, reload } = generations
  const how = reload === undefined ? 'goes on' : 'serves beside older kids, until others come up'
  return `generation ${current} ${how}`
}
