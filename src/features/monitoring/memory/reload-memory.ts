/** Checks whether the new kids of a reload fit into memory beside the old ones. */

import { UsageError } from '../../../common/errors.js'
import { formatBytes } from '../../../common/format.js'
import type { EventLogger } from '../../../common/log-events.js'
import type { ReportedEffect } from '../../../core/events.js'
import type { KidNumber } from '../../../core/id-types.js'
import { isExiting } from '../../../core/kids/kid-states.js'
import { extraKidsThatFit } from '../../../core/pool/memory.js'
import { replacesInPlace, switchesAtOnce } from '../../../core/rollout/strategies.js'
import { listUpKids } from '../../../core/units/members.js'
import type { Options } from '../../../options/registry.js'
import type { ReloadKind, ReloadMemoryPlan } from '../../../parent/loop/features.js'
import type { ParentView } from '../../../parent/loop/parent-view.js'
import {
  freeSwapBytes,
  lowestHardMemoryLimit,
  lowestMemoryLimit,
  type MemoryLimit,
} from '../../../system/processes/memory-limit.js'
import { anonymousBytes } from '../../../system/processes/process-memory.js'
import { startupChildBytes } from './child-memory.js'
import { measurePoolMemory } from './memory.js'

interface Shortage {
  readonly problem: string
  readonly advice: string
  /** The error at the hard limit. Undefined if the user's pool size wins, with a warning. */
  readonly refusal?: string
}

export class ReloadMemory {
  /** The size of each kid when it came up. A new kid lacks the caches and leaks of an old one. */
  readonly #startBytesByKid = new Map<KidNumber, number>()
  readonly #log: EventLogger

  constructor(log: EventLogger) {
    this.#log = log
  }

  onEvent(parent: ParentView, event: ReportedEffect): void {
    if (event.type === 'up') this.#startBytesByKid.set(event.kid, bytesOfKid(parent, event.kid))
    else if (event.type === 'gone') this.#startBytesByKid.delete(event.kid)
  }

  /** Whether starting a kid now would slow the others down, or exceed the swap space too. */
  isFull(parent: ParentView): boolean {
    return this.#newKidBytes(parent) > freeBytes(lowestMemoryLimit())
  }

  /**
   * Implements `MemoryLimits.checkReload`. The estimate is based on the running release, which may
   * be the faulty one, so it never refuses a rollback or a forced reload.
   */
  check(parent: ParentView, options: Options, kind: ReloadKind): ReloadMemoryPlan {
    // A scheduled job's reload starts no kid.
    if (replacesInPlace(options) || options.schedule !== undefined) return { drainsFirst: false }
    if (kind !== 'normal' && isFilledByStartingKids(parent)) return { drainsFirst: true }
    // A rollback often follows a switchover at once, whose draining kids would count as a shortage.
    const needsWholePool = switchesAtOnce(options) && kind !== 'rollback' && kind !== 'restore'
    const findShortage = (limit: MemoryLimit | undefined) =>
      (needsWholePool ? checkWholePool(parent, options, limit) : undefined) ??
      this.#checkFirstKid(parent, options, limit)
    const shortage = findShortage(lowestHardMemoryLimit())
    if (shortage?.refusal === undefined) {
      // The soft limit only slows processes down, so it is no reason to refuse.
      const risk = shortage ? 'kill kids' : 'slow the kids down, as it does above memory.high'
      const { problem, advice } = shortage ?? findShortage(lowestMemoryLimit()) ?? {}
      if (problem !== undefined)
        this.#warn(`memory is short for a reload: ${problem}, so the kernel may ${risk}; ${advice}`)
      return { drainsFirst: false }
    }
    if (kind === 'normal') {
      throw new UsageError(
        `${shortage.refusal}; to deploy now, with a pause for clients, use preforkd reload --force`,
      )
    }
    this.#warn('memory is short for a reload: the old kids drain first, while clients wait')
    return { drainsFirst: true }
  }

  /** Finds a shortage if a new kid does not fit, and no old kid would drain to make room. */
  #checkFirstKid(
    parent: ParentView,
    options: Options,
    limit: MemoryLimit | undefined,
  ): Shortage | undefined {
    const neededBytes = this.#newKidBytes(parent)
    // The reload waits for the memory of kids that are draining.
    const availableBytes = [...parent.state.kids.values()]
      .filter(isExiting)
      .reduce((sum, { number }) => sum + bytesOfKid(parent, number), freeBytes(limit))
    if (neededBytes <= availableBytes) return undefined
    const problem = `a new kid needs ${formatBytes(neededBytes)}, but only ${formatBytes(availableBytes)} is free`
    const advice =
      'start the server with --reload-step 0, or set reloadStep: 0 in its configuration, to stop each old kid first'
    if (!options.policies.limitsPoolByMemory) return { problem, advice }
    if (listUpKids(parent.state).length > 1) return undefined
    return { problem, advice, refusal: `memory is short for a reload: ${problem}; ${advice}` }
  }

  #warn(message: string): void {
    this.#log.warn({ event: 'memory.short_for_reload' }, message)
  }

  /** The start size of the smallest kid, with its workers if it forks; 0 if no kid serves. */
  #newKidBytes(parent: ParentView): number {
    const bytesByKid = new Map<KidNumber, number>()
    for (const { number, workerOf = number, stage } of parent.state.kids.values()) {
      const bytes = this.#startBytesByKid.get(number) ?? 0
      if (stage === 'up') bytesByKid.set(workerOf, (bytesByKid.get(workerOf) ?? 0) + bytes)
    }
    return bytesByKid.size === 0 ? 0 : Math.min(...bytesByKid.values())
  }
}

/** Kids that are starting, as after a failed reload, have yet to take the memory that is free. */
function isFilledByStartingKids(parent: ParentView): boolean {
  const { kids, pool } = parent.state
  const isAnyStarting = [...kids.values()].some(({ stage }) => stage === 'pending')
  if (!isAnyStarting || listUpKids(parent.state).length > 0) return false
  return extraKidsThatFit(pool.memory, kids.size) === 0
}

/** Finds a shortage if all new kids do not fit beside all old ones. */
function checkWholePool(
  parent: ParentView,
  { startKids, maxKids }: Options,
  limit: MemoryLimit | undefined,
): Shortage | undefined {
  const { size } = parent.state.kids
  const wantedKidCount = Math.min(maxKids, Math.max(startKids, size))
  const memory = measurePoolMemory(parent)
  const room = extraKidsThatFit(memory && { ...memory, ...limit }, size)
  if (room >= wantedKidCount) return undefined
  const problem = `reloadStep all needs memory for ${wantedKidCount} more kids, but there is only room for ${room}`
  return {
    problem,
    advice: 'set reloadStep to a number',
    refusal: `${problem}: set it to a number`,
  }
}

function bytesOfKid(parent: ParentView, kid: KidNumber): number {
  const pid = parent.pidOf(kid)
  return pid === undefined ? 0 : (anonymousBytes(pid) ?? 0) + startupChildBytes(parent, kid)
}

function freeBytes(memory: MemoryLimit | undefined): number {
  const { limit = Number.POSITIVE_INFINITY, used = 0 } = memory ?? {}
  return Math.max(0, limit - used) + freeSwapBytes()
}
