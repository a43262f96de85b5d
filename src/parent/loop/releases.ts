/**
 * Tracks the release of each generation: when it follows its symlink, and which one a rollback
 * restores.
 */

import { existsSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { listDirectoriesUpFrom, resolveDirectorySymlinks } from '../../common/directory.js'
import { InternalError, UsageError } from '../../common/errors.js'
import type { LogEvent } from '../../common/log-events.js'
import { isExiting } from '../../core/kids/kid-states.js'
import { isFrozen } from '../../core/pool/freeze.js'
import { mustKeepFirstIndex } from '../../core/pool/pool.js'
import { rolloutChangingPool } from '../../core/rollout/rollout-record.js'
import type { State } from '../../core/state.js'
import type { KidIdentifiers } from '../kids/spawn/kid-spec.js'
import { pinRelease, type Release } from '../kids/spawn/release.js'
import { describeFreeze } from './freeze-text.js'

/** The releases of a server, each identified by its directory with symlinks resolved. */
export interface ReleaseStatus {
  /** The release that new kids start from. */
  readonly current: string
  /** The last earlier release that was not rejected. Undefined if there is none. */
  readonly previous: string | undefined
  /** The release that a reload would deploy, if the symlink no longer points to `current`. */
  readonly next: string | undefined
  /** Whether the last reload failed with the same code that another reload would load. */
  readonly rejected: boolean
  /** Whether `current` has started and is kept, although the reload that deployed it has failed. */
  readonly failed: boolean
  /** Whether the running kids are kept, because new ones would load rejected code. */
  readonly frozen: boolean
  /** Whether that code only failed to start, so that the freeze ends when a new kid starts. */
  readonly thawsOnStart: boolean
}

/** Where a symlink pointed for a release, and when that was deployed, in epoch milliseconds. */
interface SymlinkDeploy {
  readonly target: string
  readonly at: number
  /** Nobody has deployed it: a scheduled run has followed the symlink. */
  readonly isFollowed?: boolean
}

/** A symlink on the way to the code. Commands of other releases read these fields. */
export interface SymlinkHistory {
  readonly path: string
  readonly current: SymlinkDeploy
  readonly previous?: SymlinkDeploy | undefined
}

interface GenerationRelease {
  release: Release
  /**
   * The last release that had been fully and successfully deployed when this generation began. One
   * from another directory wins, because only that can be restored.
   */
  previous: Release | undefined
  /** Whether it replaced a generation from the same directory. */
  readonly isInPlace: boolean
  /** The directory of the last reload that failed to replace this generation. */
  rejected?: string
  /** If that code only failed to start: the number of the first kid that can disprove that. */
  firstKidAfterRejection?: number | undefined
  /** Whether its reload has failed when the generation before it was already gone. */
  hasFailed?: boolean | undefined
  /** Where the symlink pointed when a rollback began this generation. */
  readonly symlinkTargetAtRollback: string | undefined
  /** The last symlink target that was logged. */
  lastLoggedTarget?: string
}

export class Releases {
  readonly #generations = new Map<number, GenerationRelease>()
  /** Releases that no rollback may restore. */
  readonly #failedReleases = new WeakSet<Release>()
  /** By the path of the symlink. Neither a rollback nor a reload in place is a new deploy. */
  readonly #deploys = new WeakMap<Release, ReadonlyMap<string, SymlinkDeploy>>()
  readonly #log: (event: LogEvent, message: string) => void

  constructor(first: Release, log: (event: LogEvent, message: string) => void) {
    this.#log = log
    this.#recordDeploy(first)
    this.#generations.set(1, {
      release: first,
      previous: undefined,
      isInPlace: false,
      symlinkTargetAtRollback: undefined,
    })
  }

  /** The release of a generation. */
  releaseOf(generation: number): Release {
    return this.#getGeneration(generation).release
  }

  /** Stores the release for the generation that the next reload will begin. */
  add(state: State, release: Release): void {
    const { generations } = state
    const { release: serving, previous, hasFailed } = this.#getGeneration(generations.current)
    const isGood = rolloutChangingPool(state) === undefined && !this.#failedReleases.has(serving)
    const isInPlace = release.directory === serving.directory
    this.#recordDeploy(release, serving)
    this.#generations.set(generations.last + 1, {
      release,
      previous: isGood && !isInPlace ? serving : (previous ?? serving),
      isInPlace,
      // A failed upgrade starts the same release again.
      hasFailed: hasFailed && release === serving,
      symlinkTargetAtRollback: newSymlinkTarget(release),
    })
  }

  /** Removes the old generations that have no kids left. */
  pruneGenerations(state: State): void {
    const { generations, kids } = state
    if (rolloutChangingPool(state) !== undefined) return
    const liveGenerations = new Set([...kids.values()].map(({ generation }) => generation))
    const finishedGenerations = [...this.#generations.keys()].filter(
      (generation) => generation !== generations.current && !liveGenerations.has(generation),
    )
    for (const generation of finishedGenerations) this.#generations.delete(generation)
  }

  /**
   * The release for a new kid. If the generation must follow its symlink, it is re-pinned first.
   */
  releaseForKid(state: State, { number, generation }: KidIdentifiers): Release {
    const entry = this.#getGeneration(generation)
    const { release } = entry
    const reason = reasonToFollowSymlink(release) ?? emptyPoolUnpinReason(state, entry, number)
    if (reason !== undefined && release.pinnedPaths.hasMovedSymlink()) {
      entry.release = pinRelease(release.options, release)
      entry.hasFailed &&= entry.release.directory === release.directory
      // This is a deploy too, so a rollback must not skip the release that ran until now.
      if (entry.release.directory !== release.directory && !this.#failedReleases.has(release))
        entry.previous = release
      this.#recordDeploy(entry.release, release, release.options.schedule !== undefined)
      this.#log(
        'release.link_followed',
        `generation ${generation} follows ${release.symlinkPath} to ${entry.release.directory}: ${reason}`,
      )
    }
    this.logMovedSymlink(state)
    return entry.release
  }

  /** Logs once that the symlink points to a release that no reload has tried yet. */
  logMovedSymlink(state: State): void {
    const { generations } = state
    const entry = this.#getGeneration(generations.current)
    const { release, lastLoggedTarget, rejected, symlinkTargetAtRollback } = entry
    if (rolloutChangingPool(state) !== undefined || release.options.pinRelease === 'off') return
    const next = newSymlinkTarget(release)
    const newestDirectory = this.#generations.get(generations.last)?.release.directory
    if (
      next === undefined ||
      [lastLoggedTarget, rejected, symlinkTargetAtRollback, newestDirectory].includes(next)
    )
      return
    entry.lastLoggedTarget = next
    this.#log(
      'release.link_changed',
      `${release.symlinkPath} now points to ${next}: a reload will deploy it, until then kids start from ${release.directory}`,
    )
  }

  /**
   * Records that a reload of `directory` has failed. Returns whether the next kid would load that
   * code anyway, as after an in-place deploy.
   */
  recordRejection(state: State, directory: string, thawsOnStart = false): boolean {
    const { generations, kids, numbers } = state
    const entry = this.#getGeneration(generations.current)
    entry.rejected = directory
    entry.firstKidAfterRejection = thawsOnStart ? numbers.nextKid : undefined
    if (this.directoryOfNextKid(state) !== directory) return false
    if ([...kids.values()].some(({ stage }) => stage === 'up')) {
      this.#log(
        'pool.frozen',
        `the code in ${directory} was rejected: ${describeFreeze(thawsOnStart)}`,
      )
    }
    return true
  }

  /** The directory that the next kid of the current generation will load. */
  directoryOfNextKid({ generations }: State): string {
    const release = this.releaseOf(generations.current)
    return (reasonToFollowSymlink(release) && newSymlinkTarget(release)) ?? release.directory
  }

  /** Ends the rejection of code that had failed to start, if this kid has started from it. */
  onKidUp({ generations, kids }: State, kid: number): void {
    if (kids.get(kid)?.generation !== generations.current) return
    const entry = this.#getGeneration(generations.current)
    const { rejected, release, firstKidAfterRejection = Number.POSITIVE_INFINITY } = entry
    if (kid >= firstKidAfterRejection && rejected === release.directory) delete entry.rejected
  }

  /** Records that the current generation runs, although its reload has failed. */
  markCurrentFailed({ generations }: State): void {
    this.#getGeneration(generations.current).hasFailed = true
  }

  /** Marks a generation's release as failed, so that no rollback returns to it. */
  markFailed({ generations }: State, generation: number): void {
    const failed = this.releaseOf(generation)
    const { previous } = this.#getGeneration(generations.current)
    // A rollback that failed to start may be retried: its database may just have been down.
    if (failed === previous) return
    this.#failedReleases.add(failed)
    if (previous?.directory === failed.directory) this.#failedReleases.add(previous)
  }

  /**
   * The release that a rollback from this generation restores. An automatic one only undoes the
   * reload, and so never goes back further than the directory that was serving before it.
   *
   * @throws UsageError if there is none
   */
  rollbackTarget(generation: number, { isAutomatic = false } = {}): Release {
    const { release, previous, isInPlace } = this.#getGeneration(generation)
    if (previous === undefined) {
      throw rollbackError('this parent has run no other release since it started')
    }
    if (previous === release) throw rollbackError(`${release.directory} has already been restored`)
    if (previous.directory === release.directory || (isAutomatic && isInPlace)) {
      throw rollbackError(
        `the previous generation ran from the same directory, ${release.directory}`,
      )
    }
    if (this.#failedReleases.has(previous)) {
      throw rollbackError(`the previous release, ${previous.directory}, was rejected`)
    }
    assertRestorable(previous)
    return previous
  }

  status(state: State): ReleaseStatus {
    const { release, previous, rejected, hasFailed } = this.#getGeneration(
      state.generations.current,
    )
    const next = newSymlinkTarget(release)
    const hasPrevious =
      previous !== undefined && previous !== release && !this.#failedReleases.has(previous)
    return {
      current: release.directory,
      previous: hasPrevious ? previous.directory : undefined,
      next,
      rejected: rejected === (next ?? release.directory),
      failed: hasFailed === true,
      frozen: isFrozen(state),
      thawsOnStart: isFrozen(state) && state.pool.thawsOnStart,
    }
  }

  /** Lets a command compare the releases of servers that share a symlink. */
  listSymlinks(state: State): SymlinkHistory[] {
    const { release, previous } = this.#getGeneration(state.generations.current)
    const hasPrevious = previous !== undefined && previous.directory !== release.directory
    const earlier = hasPrevious ? this.#deploys.get(previous) : undefined
    return [...(this.#deploys.get(release) ?? [])].map(([path, current]) => ({
      path,
      current,
      previous: earlier?.get(path),
    }))
  }

  #recordDeploy(release: Release, replaced?: Release, isFollowed = false): void {
    if (release.symlinkPath === release.directory || this.#deploys.has(release)) return
    const deploys = new Map<string, SymlinkDeploy>()
    for (const path of listDirectoriesUpFrom(release.symlinkPath)) {
      const target = resolveDirectorySymlinks(path)
      const isSymlink = target !== join(resolveDirectorySymlinks(dirname(path)), basename(path))
      const earlier = replaced && this.#deploys.get(replaced)?.get(path)
      const isDeployed = earlier?.target === target && !earlier.isFollowed
      if (isSymlink)
        deploys.set(path, isDeployed ? earlier : { target, at: Date.now(), isFollowed })
    }
    this.#deploys.set(release, deploys)
  }

  #getGeneration(generation: number): GenerationRelease {
    const entry = this.#generations.get(generation)
    if (entry === undefined) throw new InternalError(`no release for generation ${generation}`)
    return entry
  }
}

/** Whether a new generation could start from this release. */
export function isRestorable(release: Release): boolean {
  return unrestorableReason(release) === undefined
}

/** @throws UsageError if no new generation could start from this release */
export function assertRestorable(release: Release): void {
  const reason = unrestorableReason(release)
  if (reason !== undefined) throw rollbackError(reason)
}

function unrestorableReason({
  directory,
  symlinkPath,
  options,
  pinnedPaths,
}: Release): string | undefined {
  if (!existsSync(directory) || pinnedPaths.hasDeletedTarget()) {
    return `the previous release, ${directory}, has been deleted`
  }
  const isUnpinnedLink =
    symlinkPath === directory && resolveDirectorySymlinks(directory) !== directory
  if (isUnpinnedLink && pinnedPaths.hasMovedSymlink()) {
    return `the previous release, ${directory}, has been replaced by a symlink`
  }
  const followsLink = options.pinRelease === 'off' && pinnedPaths.hasMovedSymlink()
  return followsLink ? `with pinRelease off, kids always follow ${symlinkPath}` : undefined
}

function rollbackError(reason: string): UsageError {
  return new UsageError(`cannot roll back: ${reason}`)
}

/** The directory that a release's symlink points to now, if that has changed. */
export function newSymlinkTarget({ symlinkPath, directory }: Release): string | undefined {
  if (symlinkPath === directory) return undefined
  const now = resolveDirectorySymlinks(symlinkPath)
  // A dangling symlink is ignored.
  return now === directory || !existsSync(now) ? undefined : now
}

/** Why kids must follow the symlink; undefined if they stay pinned to their release. */
function reasonToFollowSymlink({ options, pinnedPaths, directory }: Release): string | undefined {
  if (options.pinRelease === 'off') return 'pinRelease is off'
  return pinnedPaths.hasDeletedTarget() ? `${directory} has been deleted` : undefined
}

/**
 * An empty on-demand pool cannot mix releases, so it may follow the symlink, unless that leads to a
 * failed release or undoes a rollback.
 */
function emptyPoolUnpinReason(
  { rollout, settings, kids }: State,
  { release, rejected, symlinkTargetAtRollback }: GenerationRelease,
  newKid: number,
): string | undefined {
  if (mustKeepFirstIndex(settings) || rollout !== undefined) return undefined
  if ([...kids.values()].some((kid) => kid.number !== newKid && !isExiting(kid))) return undefined
  const next = newSymlinkTarget(release)
  return next === undefined || next === rejected || next === symlinkTargetAtRollback
    ? undefined
    : 'no kid was left'
}
