/**
 * Advice on how many kids fit into memory and how large V8 lets their heaps grow, for the log and
 * for `preforkd --check`.
 */

import {
  kidsThatFit,
  type Memory,
  needOfKid,
  oldSpaceThatFits,
  takenByOthers,
} from '../../core/pool/memory.js'
import type { Options } from '../../options/registry.js'
import type { LogLine, NewsOf } from '../../parent/news/log-lines.js'
import { heapLimitOf } from './heap-limit.js'
import { heedsMemory, memoryOf } from './memory.js'

/** Most apps do not even start with a smaller old space. */
const leastOldSpace = 32

/** The warning that memory allows no more kids. */
export function shortageLine({ kids, memory }: NewsOf<'memoryShort'>): LogLine {
  const limit = `memory allows no more than ${inKids(kids)}`
  return ['warn', { kids }, `${limit}: ${figuresOf(memory)}; maxKids overrides this`]
}

/**
 * Describes how many kids like the one with `pid` fit, and whether their heaps may outgrow the
 * memory. Empty if memory figures are unavailable.
 */
export function adviceOn(pid: number, options: Options): string {
  const { maxKids, startKids } = options
  const memory = memoryOf([{ pid, isUp: true }])
  if (memory === undefined) return ''
  const kids = kidsThatFit(memory)
  const less = kids < maxKids ? `, fewer than maxKids (${maxKids})` : ''
  // A pool that is limited by memory still starts `startKids` kids.
  const started = heedsMemory(options) ? startKids : maxKids
  const fitting = `memory is enough for ${inKids(kids)}${less}: ${figuresOf(memory)}\n`
  return `${fitting}${heapLine(memory, started, heapLimitOf(options))}`
}

/**
 * A warning if V8 would let the heaps of `kids` kids grow beyond the memory limit; otherwise empty.
 */
export function heapLine(memory: Memory, kids: number, heapLimit: number | undefined): string {
  const fits = heapLimit === undefined ? undefined : oldSpaceThatFits(memory, kids, heapLimit)
  if (heapLimit === undefined || fits === undefined) return ''
  const [heap, all] = [heapLimit, memory.limit].map((bytes) => `${Math.round(bytes / 1e6)} MB`)
  const grown = `the heaps of ${kids} kids may each grow to ${heap}, but total memory is ${all}`
  const remedy = fits < leastOldSpace ? 'start fewer kids' : `pass --max-old-space-size=${fits}`
  return `${grown}: ${remedy}, or the kernel may kill kids\n`
}

/** Describes the figures that determine how many kids fit. */
function figuresOf(memory: Memory): string {
  const sizes = [memory.limit, takenByOthers(memory), needOfKid(memory)]
  const [all, others, each] = sizes.map((bytes) => `${Math.round(bytes / 1e6)} MB`)
  return `other processes use ${others} of ${all}, and each kid may need ${each}`
}

function inKids(count: number): string {
  return `${count} ${count === 1 ? 'kid' : 'kids'}`
}
