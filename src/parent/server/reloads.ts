/**
 * Runs a server's reloads and rollbacks: validates the options, starts the reload, and reports the
 * result.
 */

import { firstLineOfError, KidError, UsageError } from '../../common/errors.js'
import { hasBeenUp } from '../../core/kids/ending.js'
import { isBetweenRecycledKids } from '../../core/kids/recycling.js'
import { maxOutageWaitMs } from '../../core/listeners/outage.js'
import { mustKeepFirstIndex } from '../../core/pool/pool.js'
import { isSideBySideCheck, rolloutChangingPool } from '../../core/rollout/rollout-record.js'
import { applyOptionChanges, type OptionChanges } from '../../options/parse.js'
import {
  canUpgradeApply,
  findRestartOptions,
  findUnreloadableChanges,
  keepRestartOptions,
  type Options,
} from '../../options/registry.js'
import { usableCpus } from '../../system/processes/cgroups.js'
import { Deferred } from '../kids/deferred.js'
import type { Release } from '../kids/spawn/release.js'
import { checkServerCommand } from '../kids/spawn/server-command.js'
import type { ReloadKind } from '../loop/features.js'
import type { Parent } from '../loop/parent.js'
import { assertRestorable, isRestorable, newSymlinkTarget } from '../loop/releases.js'
import type { ReportedEffectOf } from '../reporting/log-lines.js'
import {
  type CheckReport,
  describeCanaryFailure,
  describeCheck,
  describeWayToDeploy,
  summarizeCheck,
} from './canary-lines.js'
import type { ChangeKind, ChangeQueue } from './change-queue.js'
import type { ServerLifecycle } from './lifecycle.js'
import {
  mergeReloadModes,
  type ReloadCheckPlan,
  type ReloadMode,
  resolveCanaryCheck,
  validateReloadMode,
} from './reload-mode.js'
import { type DeadKid, slowStartMs } from './startup-exits.js'
import { isRunning, outcomeOf } from './states.js'
import { assertNotKidWritable } from './writable-paths.js'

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

/** The result of a reload. */
export interface ReloadResult {
  /** The generation that is serving now. */
  readonly generation: number
  /** Whether the release has passed its check on real traffic. Without traffic, this is false. */
  readonly passed: boolean
  /** One sentence with the verdict, and with the counts or the reason why there are none. */
  readonly summary: string
}

/** What a successful reload has deployed, and what it knows about that. */
export interface ReloadReport {
  readonly generation: number
  /** The directory of the release, with symlinks resolved. */
  readonly release: string
  readonly check: CheckReport
}

/** What a reload that has not begun will deploy. */
interface QueuedReload {
  /** Undefined for the options that are in effect when it begins. */
  readonly options?: Options | undefined
  readonly changes: OptionChanges
  readonly mode: ReloadMode
}

export class ReloadController {
  /** Undefined until a reload has succeeded. */
  lastReport: ReloadReport | undefined
  /** The kind of the current or last reload. */
  kind: ReloadKind = 'normal'
  readonly changeQueue: ChangeQueue
  readonly #lifecycle: ServerLifecycle
  readonly #canUpgrade: () => boolean
  #queuedReload: QueuedReload | undefined
  /** The result of the current or last reload. */
  #reloadResult = new Deferred()
  /** The abort signal of that reload. */
  #reloadAbortSignal = new AbortController().signal
  /** The options that it deploys. */
  #reloadOptions: Options | undefined
  /** Why that reload has asked for no check. */
  #checkSkipReason: string | undefined
  /** The last kid of the release under test that has died. */
  #deadCanary: DeadKid | undefined

  constructor(lifecycle: ServerLifecycle, canUpgrade: () => boolean) {
    this.#canUpgrade = canUpgrade
    this.#lifecycle = lifecycle
    this.changeQueue = lifecycle.changeQueue
  }

  /**
   * Implements `Preforker.reload` for complete options. Throws UsageError synchronously for an
   * option that a reload cannot change.
   */
  requestReload(requested: Options, mode: ReloadMode = {}): Promise<ReloadResult> {
    validateReloadMode(mode)
    const options = keepRestartOptions(this.#lifecycle.options, requested)
    const parent = this.#validateReloadOptions(options, requested)
    return this.#enqueueReload({ options: requested, changes: new Map(), mode }, (signal, merged) =>
      this.#deployOptions(parent, options, requested, signal, merged.mode),
    )
  }

  /** Implements `Preforker.reload` for some options, or none. */
  requestReloadWithChanges(
    newChanges: OptionChanges,
    mode: ReloadMode = {},
  ): Promise<ReloadResult> {
    validateReloadMode(mode)
    const parent = this.#requireRunningParent()
    return this.#enqueueReload({ changes: newChanges, mode }, (signal, merged) => {
      const { options, changes } = merged
      // Read the options only now, because an earlier reload may have changed them. Always copy
      // them: data that is loaded from files for these options must not replace that of the old
      // kids.
      const base = options ?? parent.options
      const requested =
        changes.size === 0
          ? Object.freeze({ ...base })
          : applyOptionChanges(base, changes, usableCpus())
      return this.reloadNow(requested, signal, merged.mode)
    })
  }

  /** Queues a reload whose `perform` reads the options itself, and passes them to `reloadNow`. */
  requestReloadFrom(
    mode: ReloadMode,
    perform: (signal: AbortSignal, mergedMode: ReloadMode) => Promise<void>,
  ): Promise<ReloadResult> {
    validateReloadMode(mode)
    return this.#enqueueReload({ changes: new Map(), mode }, (signal, merged) =>
      perform(signal, merged.mode),
    )
  }

  async #enqueueReload(
    reload: QueuedReload,
    perform: (signal: AbortSignal, merged: QueuedReload) => Promise<unknown>,
  ): Promise<ReloadResult> {
    const merged = this.#mergeWithQueuedReload(reload)
    this.#queuedReload = merged
    const { generation, release, check } = await this.changeQueue.enqueue(
      'reload',
      async (signal) => {
        this.#queuedReload = undefined
        // Invalid options end it before `#beginReload`.
        this.kind = 'normal'
        await perform(signal, merged)
        return this.lastReport as ReloadReport
      },
      { isUrgent: merged.mode.force === true },
    )
    const passed = check.verdict === 'passed'
    const summary = summarizeCheck(release, check)
    if (reload.mode.strict && !passed)
      throw new KidError(
        `the strict reload failed, but generation ${generation} is serving: ${summary}`,
      )
    return { generation, passed, summary }
  }

  /** The queued reload's caller gets the result of `later`, so include that reload or reject it. */
  #mergeWithQueuedReload(later: QueuedReload): QueuedReload {
    const queued = this.#queuedReload
    if (queued === undefined) return later
    const mode = mergeReloadModes(queued.mode, later.mode)
    if (mode === undefined) {
      const reason = 'the canary did not run, because a later reload asked for another one or none'
      this.changeQueue.rejectQueued('reload', new UsageError(reason))
      return later
    }
    if (later.options !== undefined) return { ...later, mode }
    return {
      options: queued.options,
      changes: new Map([...queued.changes, ...later.changes]),
      mode,
    }
  }

  /**
   * Reloads immediately, within the queued change that owns `signal`, for options that are only
   * read at that point. Fails like `requestReload`, and resolves with the warnings that it logged.
   */
  reloadNow(requested: Options, signal: AbortSignal, mode: ReloadMode = {}): Promise<string[]> {
    const options = keepRestartOptions(this.#lifecycle.options, requested)
    const parent = this.#validateReloadOptions(options, requested)
    return this.#deployOptions(parent, options, requested, signal, mode)
  }

  /** `options` are what a reload can apply of `requested`. Warns about the rest. */
  async #deployOptions(
    parent: Parent,
    options: Options,
    requested: Options,
    signal: AbortSignal,
    mode: ReloadMode,
  ): Promise<string[]> {
    const release = this.#lifecycle.createRelease(options)
    await this.#beginReload(
      parent,
      release,
      signal,
      mode.force ? 'forced' : 'normal',
      resolveCanaryCheck(options, mode, parent.state),
    )
    const names = findRestartOptions(options, requested)
    if (names.length === 0) return []
    const warning = `a reload does not change ${names.join(', ')}: that requires ${this.#describeRemedy(options, requested)}`
    this.#lifecycle.reporter.logger.warn({ event: 'reload.restart_required' }, warning)
    return [warning]
  }

  /** Avoids the word restart, because `preforkd restart` is a reload. */
  #describeRemedy(options: Options, requested: Options): string {
    const isUpgradeEnough = canUpgradeApply(options, requested) && this.#canUpgrade()
    return `${isUpgradeEnough ? 'preforkd ctl upgrade, or ' : ''}a stop and a start`
  }

  /** Implements `Preforker.promote`. */
  async promote(): Promise<void> {
    const { parent, state } = this.#lifecycle
    if (parent === undefined || outcomeOf('promote', state) === 'refuse') {
      throw new UsageError('nothing to promote: no canary is running')
    }
    const result = this.#reloadResult
    parent.dispatch({ type: 'promote' })
    await result.promise
  }

  /** Aborts a side-by-side canary. Returns false if there is none. */
  abortCanary(reason: string): boolean {
    const { parent } = this.#lifecycle
    if (parent === undefined || !isSideBySideCheck(parent.state)) return false
    parent.dispatch({ type: 'abortCanary', reason })
    return true
  }

  /** Implements `Preforker.rollback`. */
  async rollback(): Promise<RollbackResult> {
    const parent = this.#requireRunningParent('rollback')
    const { releases, state } = parent
    if (this.abortCanary('a rollback was requested')) {
      parent.rejectRelease(state.generations.last)
      return describeRollback(
        releases.releaseOf(state.generations.current),
        'ended the canary, and kept',
      )
    }
    // Choose the target now: if a running reload fails meanwhile, the rollback must not go back two
    // releases.
    const release = releases.rollbackTarget(state.generations.current)
    const restore = async (signal: AbortSignal) => {
      if (
        rolloutChangingPool(state) !== undefined ||
        releases.releaseOf(state.generations.current) !== release
      ) {
        await this.#restoreRelease(release, signal)
      }
    }
    await this.changeQueue.enqueue('rollback', restore, { isUrgent: true })
    const result = describeRollback(release)
    this.#lifecycle.reporter.logger.info({ event: 'release.rolled_back' }, result.message)
    return result
  }

  /** Starts kids again after they were drained for an upgrade that has failed. */
  async restartKids(): Promise<void> {
    const { releases, state } = this.#requireRunningParent()
    const release = releases.releaseOf(state.generations.current)
    // Restore the current release if possible, because a reload would follow the symlink to the one
    // that just failed.
    if (!isRestorable(release)) await this.requestReloadWithChanges(new Map(), { canary: 'off' })
    else
      await this.changeQueue.enqueue('rollback', (signal) =>
        this.#restoreRelease(release, signal, 'restore'),
      )
  }

  /** Reloads an earlier release unchanged, within the queued change that owns `signal`. */
  async #restoreRelease(
    release: Release,
    signal: AbortSignal,
    kind: ReloadKind = 'rollback',
  ): Promise<void> {
    assertRestorable(release)
    await this.#beginReload(this.#requireRunningParent(), release, signal, kind, {
      skipReason: 'it is a rollback',
    })
  }

  /** Reports a reload whose options are unreadable or invalid. */
  reportInvalidOptions(reason: string): void {
    this.#lifecycle.reporter.logger.error({ event: 'reload.refused' }, `no reload: ${reason}`)
    this.#lifecycle.reporter.emit('reloadFailed', { reason })
  }

  /** Completes a reload whose new kids have taken over, once they have the old kids' ports. */
  async onReloaded({ generation, check }: ReportedEffectOf<'reloaded'>): Promise<void> {
    const { features, reporter } = this.#lifecycle
    const parent = this.#lifecycle.parent as Parent
    const result = this.#reloadResult
    const signal = this.#reloadAbortSignal
    this.#lifecycle.notifyReloadEnded(true)
    try {
      const wait = features.apps?.ports.waitForPorts(
        (waitedMs) =>
          signal.aborted || (waitedMs > slowStartMs && this.changeQueue.hasQueuedChange),
      )
      if (wait !== undefined) await wait
    } catch (error) {
      // A stop has settled the result already.
      if (signal.aborted) return
      parent.rejectRelease(generation)
      return this.#failReload(result, new KidError(`reload failed: ${firstLineOfError(error)}`))
    }
    this.lastReport = {
      generation,
      release: parent.releases.releaseOf(generation).directory,
      check: describeCheck(check, this.#checkSkipReason),
    }
    reporter.logger.info(
      { event: 'reload.completed', ...this.lastReport },
      `reloaded: generation ${generation} is serving`,
    )
    reporter.emit('reload', { generation })
    result.settle()
  }

  /**
   * Fails a reload because `kid` did not come up. The reason is logged once the kids' last output
   * has been read.
   */
  async onReloadFailed(kid: number): Promise<void> {
    const { startupExits, parent } = this.#lifecycle
    const result = this.#reloadResult
    this.#lifecycle.notifyReloadEnded(false)
    // A shortage of fds or memory says nothing about the code, and must not freeze the pool.
    const isCodeAtFault = !startupExits.wasNotSpawned
    // Like `node --watch`, wait for the fix instead of starting a broken app every second.
    if (isCodeAtFault && parent !== undefined && mustWaitForChange(parent))
      parent.dispatch({ type: 'park' })
    const createError = startupExits.captureReloadFailure(
      kid,
      describeServingRelease(parent, isCodeAtFault),
      this.#reloadOptions ?? this.#lifecycle.options,
    )
    if (isCodeAtFault) parent?.rejectRelease(parent.state.generations.last, 'start')
    await parent?.actions.outputFlushed
    this.#failReload(result, createError())
  }

  /** Remembers a crashed canary kid. Call this while the kid's record still exists. */
  onKidEnded(dead: DeadKid): void {
    const { kids, rollout } = this.#lifecycle.parent?.state ?? {}
    const kid = kids?.get(dead.kid)
    if (rollout?.canary && kid?.generation === rollout.generation && !kid.isExitExpected) {
      this.#deadCanary = dead
    }
  }

  /**
   * Handles a release that failed on real traffic: reports the evidence, and rolls back if needed.
   */
  async onCanaryFailed(failure: ReportedEffectOf<'canaryFailed'>): Promise<void> {
    const parent = this.#lifecycle.parent as Parent
    const result = this.#reloadResult
    const signal = this.#reloadAbortSignal
    const deadCanary = this.#deadCanary
    const liveKid = [...parent.state.kids.values()].find(
      (kid) => kid.generation === failure.generation && hasBeenUp(kid),
    )
    const livingOutput = liveKid && parent.actions.processOf(liveKid.number)?.output
    const output =
      failure.failure === 'crashes' ? deadCanary?.output : (livingOutput ?? deadCanary?.output)
    const { directory, options } = parent.releases.releaseOf(failure.generation)
    // Unless the canary ran side by side, the new options stay in effect for now.
    this.#lifecycle.notifyReloadEnded(failure.onRejection !== 'drainCanary')
    parent.rejectRelease(failure.generation)
    await parent.actions.outputFlushed
    const evidence = describeCanaryFailure(failure, deadCanary, output?.lastError?.message)
    const servingText =
      failure.onRejection === 'drainCanary'
        ? describeServingRelease(parent)
        : await this.#rollBackSwitchover(parent, failure.onRejection, signal)
    const verdict = `${directory} failed the check, because ${evidence}`
    const advice = describeWayToDeploy(failure, options)
    this.#failReload(result, new KidError(`reload failed: ${verdict}; ${servingText}; ${advice}`))
  }

  /** Handles a release that a strict reload has refused, although it has not failed. */
  async onReloadRefused(refusal: ReportedEffectOf<'reloadRefused'>): Promise<void> {
    const { generation, check, onRejection } = refusal
    const parent = this.#lifecycle.parent as Parent
    const result = this.#reloadResult
    const { directory } = parent.releases.releaseOf(generation)
    const keepsOldKids = onRejection === 'drainCanary'
    this.#lifecycle.notifyReloadEnded(!keepsOldKids)
    // After a deploy in place, the next kid would load the refused code.
    if (keepsOldKids) parent.rejectReleaseDirectory(directory)
    else parent.rejectRelease(generation)
    const servingText = keepsOldKids
      ? describeServingRelease(parent)
      : await this.#rollBackSwitchover(parent, onRejection, this.#reloadAbortSignal)
    const verdict = summarizeCheck(directory, describeCheck(check))
    const advice = 'a strict reload deploys only a release that has passed on real traffic'
    this.#failReload(result, new KidError(`reload failed: ${verdict}; ${servingText}; ${advice}`))
  }

  /**
   * Rolls back a release that failed after the old kids were drained. Returns what is serving now.
   */
  async #rollBackSwitchover(
    parent: Parent,
    onRejection: 'rollBack' | 'keep',
    signal: AbortSignal,
  ): Promise<string> {
    const { current } = parent.state.generations
    if (onRejection === 'keep') {
      const oldKidsSuffix =
        parent.state.rollout === undefined ? '' : ' beside the remaining old kids'
      return `generation ${current} keeps serving${oldKidsSuffix}: there is no automatic rollback when the old kids exit first`
    }
    try {
      signal.throwIfAborted()
      const { directory } = parent.releases.releaseOf(current)
      const release = parent.releases.rollbackTarget(current, { isAutomatic: true })
      await this.#restoreRelease(release, signal)
      parent.rejectReleaseDirectory(directory)
      return describeRollback(release).message
    } catch (error) {
      return `${firstLineOfError(error)}, so generation ${parent.state.generations.current} keeps serving`
    }
  }

  /** Handles a canary that was aborted before its verdict. */
  onCanaryAborted({ generation, reason: why }: ReportedEffectOf<'canaryAborted'>): void {
    const { parent, reporter, state } = this.#lifecycle
    const reason = `the canary of generation ${generation} has ended, because ${why}`
    this.#lifecycle.notifyReloadEnded(parent?.state.generations.current === generation)
    reporter.logger.info({ event: 'canary.aborted', generation }, reason)
    if (isRunning(state)) reporter.emit('reloadFailed', { reason, isCanceled: true })
    this.#reloadResult.settle(new CanaryAbortedError(reason))
  }

  #failReload(result: Deferred, error: KidError): void {
    this.#lifecycle.reporter.logger.error({ event: 'reload.failed' }, error.message)
    this.#lifecycle.reporter.emit('reloadFailed', { reason: error.message })
    result.settle(error)
  }

  /** Rejects the running reload and all queued ones. */
  rejectAllReloads(abandonReason: string): void {
    const reason = new UsageError(abandonReason)
    this.#lifecycle.notifyReloadEnded(false)
    this.#queuedReload = undefined
    this.changeQueue.cancelReloads(reason)
    this.#reloadResult.settle(reason)
  }

  /** Call this when a new parent takes over: only that one can change the server from now on. */
  refuseChangesAfterHandover(): void {
    this.#queuedReload = undefined
    this.changeQueue.close((kind) => this.#reportChangeAfterHandover(kind))
  }

  /** Logs the refusal too, because the sender of a signal gets no answer. */
  #reportChangeAfterHandover(kind: ChangeKind): UsageError {
    const message = `this ${kind} did not run, because an upgrade has replaced the parent that received it: the new parent is serving, so repeat the command`
    this.#lifecycle.reporter.logger.warn({ event: 'upgrade.change_dropped' }, message)
    return new UsageError(message)
  }

  #requireRunningParent(request: 'reload' | 'rollback' = 'reload'): Parent {
    const { parent, state } = this.#lifecycle
    if (parent?.state.shutdown.handedOver) throw this.#reportChangeAfterHandover(request)
    if (parent === undefined || outcomeOf(request, state) === 'refuse') {
      throw new UsageError('only a running server can be reloaded')
    }
    return parent
  }

  #validateReloadOptions(options: Options, requested: Options): Parent {
    const parent = this.#requireRunningParent()
    for (const { name, from, to } of findUnreloadableChanges(
      'upgrade',
      this.#lifecycle.options,
      options,
    )) {
      throw new UsageError(
        `a reload cannot change ${name}, from ${from} to ${to}: that requires ${this.#describeRemedy(this.#lifecycle.options, requested)}`,
      )
    }
    assertNotKidWritable(options)
    checkServerCommand(options, this.#lifecycle.listeners)
    try {
      this.#lifecycle.checkOptions(options)
    } catch (error) {
      // The code on disk is known to be broken, without even starting a kid.
      if (error instanceof KidError) {
        this.reportInvalidOptions(firstLineOfError(error))
        parent.rejectReleaseDirectory(this.#lifecycle.createRelease(options).directory, 'start')
      }
      throw error
    }
    return parent
  }

  async #beginReload(
    parent: Parent,
    release: Release,
    signal: AbortSignal,
    kind: ReloadKind,
    plan: ReloadCheckPlan,
  ): Promise<void> {
    const memoryPlan = this.#lifecycle.features.memory?.checkReload(release.options, kind)
    const preparing = this.#lifecycle.prepareChange('reload', release.options)
    if (preparing.length > 0) {
      await Promise.all(preparing)
      // The server may have been parked or stopped in the meantime.
      if (signal.aborted) this.#lifecycle.notifyReloadEnded(false)
      signal.throwIfAborted()
    }
    this.#lifecycle.reporter.logger.info(
      { event: 'reload.started' },
      `reloads: starting generation ${parent.state.generations.last + 1}`,
    )
    this.#lifecycle.startupExits.beginReload()
    this.#lifecycle.features.apps?.ports.beforeChange(kind !== 'normal', release.options)
    // Set up the result first, because the reload may finish synchronously.
    const result = new Deferred()
    this.#reloadResult = result
    this.kind = kind
    this.#reloadAbortSignal = signal
    this.#reloadOptions = release.options
    this.#deadCanary = undefined
    this.#checkSkipReason = 'skipReason' in plan ? plan.skipReason : undefined
    const previousLogLevel = this.#lifecycle.options.logLevel
    if (kind !== 'normal') parent.dispatch({ type: 'skipPredrain' })
    parent.reload(release, 'skipReason' in plan ? undefined : plan, memoryPlan?.drainsFirst)
    // A change that was queued while the options were being read must not wait for a canary.
    if (this.changeQueue.hasQueuedChange) parent.dispatch({ type: 'reloadQueued' })
    this.changeQueue.markOptionsApplied()
    await result.promise
    const { log, logLevel } = release.options
    if (log === undefined && logLevel !== previousLogLevel)
      this.#lifecycle.reporter.logger.level = logLevel
  }
}

function describeRollback(release: Release, verb = 'rolled back to'): RollbackResult {
  const { directory, symlinkPath } = release
  const next = newSymlinkTarget(release)
  const warning =
    next === undefined
      ? ''
      : `; ${symlinkPath} was not changed and still points to ${next}, which the next reload, upgrade or restart deploys`
  return { release: directory, message: `${verb} ${directory}${warning}` }
}

function mustWaitForChange({ options, state }: Parent): boolean {
  const isDown = ![...state.kids.values()].some(({ stage }) => stage === 'up')
  return isDown && options.isSingle && options.watch !== undefined
}

/** Describes what is serving after a failed reload. `isBroken`: its code does not start. */
function describeServingRelease(parent: Parent | undefined, isBroken = false): string {
  if (parent === undefined) return 'the server has stopped'
  const { kids, generations, settings, pool } = parent.state
  if (!pool.hasEverBeenUp) return 'no kid has been up yet'
  // The parent may not have handled the event `park` yet.
  if (parent.state.phase === 'parked' || (isBroken && mustWaitForChange(parent)))
    return 'no kid is serving, and clients wait for the next reload'
  // An on-demand pool may be empty, and starts a kid for the next client.
  const isEmpty = ![...kids.values()].some(({ stage }) => stage === 'up')
  // The successor of a recycled kid loads the broken code too, if that has overwritten the old.
  const nextDirectory = parent.releases.directoryOfNextKid(parent.state)
  const isSameCode = parent.releases.releaseOf(generations.last).directory === nextDirectory
  const awaitsSuccessor = isBetweenRecycledKids(parent.state) && !(isBroken && isSameCode)
  if (isEmpty && mustKeepFirstIndex(settings) && !awaitsSuccessor) {
    if (!isSameCode) return `the old release, ${nextDirectory}, is being started again`
    if (!settings.hasClients) return 'no kid is serving: the parent keeps retrying'
    const limit =
      settings.takesOrders && settings.shedsInOutage
        ? `, and resets their connections after ${maxOutageWaitMs / 1_000} s without a kid`
        : ''
    return `no kid is serving, and clients are waiting: the parent keeps retrying${limit}`
  }
  const predicate =
    rolloutChangingPool(parent.state) === undefined
      ? 'keeps serving'
      : 'serves alongside older kids until the rest come up'
  return `generation ${generations.current} ${predicate}`
}
