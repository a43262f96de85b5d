/** Measures the memory available to kids, once per second, for pools whose size depends on it. */

import type { MemoryReading } from '../../../core/pool/memory.js'
import type { ParentView } from '../../../parent/loop/parent-view.js'
import { lowestMemoryLimit } from '../../../system/processes/memory-limit.js'
import { anonymousBytes } from '../../../system/processes/process-memory.js'
import { startupChildBytes } from './child-memory.js'

export interface KidProcess {
  readonly pid: number
  readonly isUp: boolean
  /** The memory of the child processes that it has started with. */
  readonly childBytes?: number
}

/** Measures memory now; undefined if unavailable. `lastBytesPerKid` is used while no kid is up. */
export function measureMemory(
  kids: readonly KidProcess[],
  lastBytesPerKid = 0,
): MemoryReading | undefined {
  const tightestLimit = lowestMemoryLimit()
  if (tightestLimit === undefined) return undefined
  let ofKids = 0
  let bytesOfUpKids = 0
  let upCount = 0
  for (const { pid, isUp, childBytes = 0 } of kids) {
    const bytes = (anonymousBytes(pid) ?? 0) + childBytes
    ofKids += bytes
    if (!isUp || bytes === 0) continue
    bytesOfUpKids += bytes
    upCount++
  }
  const ofKid = upCount === 0 ? lastBytesPerKid : bytesOfUpKids / upCount
  // Some systems hide other users' processes, even from their parent.
  if (ofKid === 0 && kids.some(({ isUp }) => isUp)) return undefined
  return { ...tightestLimit, kidsTotalBytes: ofKids, kidAverageBytes: ofKid }
}

type PoolMemoryInput = Pick<ParentView, 'state' | 'pidOf'>

/**
 * The memory figures for a server's kids; undefined if unavailable or if memory does not limit the
 * pool.
 */
export function memoryForKids(
  parent: PoolMemoryInput & Pick<ParentView, 'options'>,
): MemoryReading | undefined {
  return parent.options.policies.limitsPoolByMemory ? measurePoolMemory(parent) : undefined
}

/** Like `memoryForKids`, but also for a pool whose size the user has set. */
export function measurePoolMemory(parent: PoolMemoryInput): MemoryReading | undefined {
  const { kids, pool } = parent.state
  const processes = [...kids.values()].flatMap(({ number, stage }) => {
    const pid = parent.pidOf(number)
    return pid === undefined
      ? []
      : [{ pid, isUp: stage === 'up', childBytes: startupChildBytes(parent, number) }]
  })
  return measureMemory(processes, pool.memory?.kidAverageBytes)
}
