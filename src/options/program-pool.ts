/** The default pool of the option `program`. Pure. */

import { defaultMaxKids } from './definitions/pool.js'
import type { OptionValues } from './option-definition.js'
import { poolSizeOptions } from './single-copy.js'

interface ProgramPool {
  readonly maxKids: number
  readonly slots: number
}

/**
 * Spreads as many programs as a default pool has kids over at most one kid per CPU. A program is a
 * process of its own, so further kids would only cost memory and evict each other from the caches.
 * Undefined if the options decide the pool.
 */
export function defaultProgramPool(explicit: OptionValues, cpus: number): ProgramPool | undefined {
  const isSized = [...poolSizeOptions, 'slots', 'inspectBrk'].some(
    (name) => explicit[name] !== undefined,
  )
  // Only a kid with one slot is recycled between connections. A drain would cut long programs.
  const isRecycled = Boolean(explicit.maxConnections) || explicit.maxAge !== undefined
  if (explicit.program === undefined || isSized || isRecycled) return undefined
  const maxPrograms = defaultMaxKids(cpus)
  let maxKids = cpus
  // All kids have the same number of slots, and rounding that would change the limit.
  while (maxPrograms % maxKids !== 0) maxKids--
  return { maxKids, slots: maxPrograms / maxKids }
}
