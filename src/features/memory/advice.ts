/** Says how many kids the memory is enough for. */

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

/** With a smaller old space, in MiB, most apps do not even start. */
const leastOldSpace = 32

/** Memory allows no more kids. */
export function shortageLine({ kids, memory }: NewsOf<'memoryShort'>): LogLine {
  const limit = `memory allows no more than ${inKids(kids)}`
  return ['warn', { kids }, `${limit}: ${figuresOf(memory)}; maxKids overrides this`]
}

/** Says how many kids like this one fit, and whether their heaps may outgrow the memory. Empty if the system does not tell. */
export function adviceOn(pid: number, options: Options): string {
  const { maxKids, startKids } = options
  const memory = memoryOf([{ pid, isUp: true }])
  if (memory === undefined) return ''
  const kids = kidsThatFit(memory)
  const less = kids < maxKids ? `, fewer than maxKids (${maxKids})` : ''
  // A pool that heeds memory may still start with so many.
  const started = heedsMemory(options) ? startKids : maxKids
  const fitting = `memory is enough for ${inKids(kids)}${less}: ${figuresOf(memory)}\n`
  return `${fitting}${heapLine(memory, started, heapLimitOf(options))}`
}

/** A warning if V8 would let the heaps of so many kids grow beyond the memory; otherwise empty. */
export function heapLine(memory: Memory, kids: number, heapLimit: number | undefined): string {
  const fits = heapLimit === undefined ? undefined : oldSpaceThatFits(memory, kids, heapLimit)
  if (heapLimit === undefined || fits === undefined) return ''
  const [heap, all] = [heapLimit, memory.limit].map((bytes) => `${Math.round(bytes / 1e6)} MB`)
  const grown = `the heaps of ${kids} kids may each grow to ${heap}, but total memory is ${all}`
  const remedy = fits < leastOldSpace ? 'start fewer kids' : `pass --max-old-space-size=${fits}`
  return `${grown}: ${remedy}, or the kernel may kill kids\n`
}

/** The figures that decide how many kids fit. */
function figuresOf(memory: Memory): string {
  const sizes = [memory.limit, takenByOthers(memory), needOfKid(memory)]
  const [all, others, each] = sizes.map((bytes) => `${Math.round(bytes / 1e6)} MB`)
  return `other processes use ${others} of ${all}, and each kid may need ${each}`
}

function inKids(count: number): string {
  return `${count} ${count === 1 ? 'kid' : 'kids'}`
}
