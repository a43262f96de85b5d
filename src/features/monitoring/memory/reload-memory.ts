/** Checks whether the first new kid of a reload fits into memory beside the old ones. */

import { UsageError } from '../../../common/errors.js'
import { formatBytes } from '../../../common/format.js'
import type { ReportedEffect } from '../../../core/events.js'
import type { KidNumber } from '../../../core/id-types.js'
import { isExiting } from '../../../core/kids/kid-states.js'
import { replacesInPlace } from '../../../core/rollout/strategies.js'
import type { KidView } from '../../../core/state-view.js'
import type { Options } from '../../../options/registry.js'
import type { ParentView } from '../../../parent/loop/parent-view.js'
import { freeSwapBytes, lowestMemoryLimit } from '../../../system/processes/memory-limit.js'
import { anonymousBytes } from '../../../system/processes/process-memory.js'
import { isLimitedByMemory } from './memory.js'

export class ReloadMemory {
  /** The size of each kid when it came up. A new kid lacks the caches and leaks of an old one. */
  readonly #startBytesByKid = new Map<KidNumber, number>()

  onEvent(parent: ParentView, event: ReportedEffect): void {
    if (event.type === 'up') this.#startBytesByKid.set(event.kid, bytesOfKid(parent, event.kid))
    else if (event.type === 'gone') this.#startBytesByKid.delete(event.kid)
  }

  /** Whether starting a kid now would exceed the memory and the swap space. */
  isFull(parent: ParentView): boolean {
    return this.#newKidBytes(parent) > freeBytes()
  }

  /**
   * Returns a warning if the user has set the pool size, and a new kid does not fit.
   * @throws UsageError if only the last serving kid could make room
   */
  check(parent: ParentView, options: Options): string | undefined {
    if (replacesInPlace(options)) return undefined
    const neededBytes = this.#newKidBytes(parent)
    // The reload waits for the memory of kids that are draining.
    const availableBytes = [...parent.state.kids.values()]
      .filter(isExiting)
      .reduce((sum, { number }) => sum + bytesOfKid(parent, number), freeBytes())
    if (neededBytes <= availableBytes) return undefined
    const problem = `memory is short for a reload: a new kid needs ${formatBytes(neededBytes)}, but only ${formatBytes(availableBytes)} is free`
    const advice =
      'start the server with --reload-step 0, or set reloadStep: 0 in its configuration, to stop each old kid first'
    if (!isLimitedByMemory(options)) return `${problem}, so the kernel may kill kids; ${advice}`
    if (listServingKids(parent).length > 1) return undefined
    throw new UsageError(`${problem}; ${advice}`)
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

function listServingKids({ state }: ParentView): KidView[] {
  return [...state.kids.values()].filter((kid) => kid.stage === 'up' && kid.workerOf === undefined)
}

function bytesOfKid(parent: ParentView, kid: KidNumber): number {
  const pid = parent.pidOf(kid)
  return pid === undefined ? 0 : (anonymousBytes(pid) ?? 0)
}

function freeBytes(): number {
  const { limit = Number.POSITIVE_INFINITY, used = 0 } = lowestMemoryLimit() ?? {}
  return Math.max(0, limit - used) + freeSwapBytes()
}
