/** Measures the memory available to kids, once per second, for pools whose size depends on it. */

import { type Memory, moreKidsNow } from '../../core/pool/memory.js'
import type { Options } from '../../options/registry.js'
import type { Parent } from '../../parent/loop/parent.js'
import { anonymousBytes } from './kid-memory.js'
import { nearestLimit } from './memory-limit.js'

/** Whether memory limits the pool. An explicit number of kids always wins. */
export function heedsMemory({ fixed, given }: Options): boolean {
  return !fixed && !given.includes('maxKids')
}

export interface KidProcess {
  readonly pid: number
  readonly isUp: boolean
}

/** Measures memory now; undefined if unavailable. `lastBytesPerKid` is used while no kid is up. */
export function memoryOf(kids: readonly KidProcess[], before = 0): Memory | undefined {
  const nearest = nearestLimit()
  if (nearest === undefined) return undefined
  let ofKids = 0
  let ofUp = 0
  let up = 0
  for (const { pid, isUp } of kids) {
    const bytes = anonymousBytes(pid) ?? 0
    ofKids += bytes
    if (!isUp || bytes === 0) continue
    ofUp += bytes
    up++
  }
  const ofKid = up === 0 ? before : ofUp / up
  // Some systems hide other users' processes, even from their parent.
  if (ofKid === 0 && kids.some(({ isUp }) => isUp)) return undefined
  return { ...nearest, ofKids, ofKid }
}

type Asked = Pick<Parent, 'state' | 'pidOf'>

/**
 * The memory figures for a server's kids; undefined if unavailable or if memory does not limit the
 * pool.
 */
export function memoryForKids(parent: Asked & Pick<Parent, 'options'>): Memory | undefined {
  return heedsMemory(parent.options) ? memoryWith(parent) : undefined
}

/** How many more kids fit into memory now. */
export function roomForKids(parent: Asked): number {
  return moreKidsNow(memoryWith(parent), parent.state.kids.size)
}

function memoryWith(parent: Asked): Memory | undefined {
  const { kids, pool } = parent.state
  const processes = [...kids.values()].flatMap(({ number, stage }) => {
    const pid = parent.pidOf(number)
    return pid === undefined ? [] : [{ pid, isUp: stage === 'up' }]
  })
  return memoryOf(processes, pool.memory?.ofKid)
}
