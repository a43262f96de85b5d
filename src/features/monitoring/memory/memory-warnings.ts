/**
 * Advice on how many kids fit into memory and how large V8 lets their heaps grow, for the log and
 * for `preforkd --check`.
 */

import { execFileSync } from 'node:child_process'
import { formatBytes, pluralize } from '../../../common/format.js'
import {
  bytesUsedByOthers,
  expectedKidBytes,
  kidsThatFit,
  type MemoryReading,
  maxOldSpaceBytesPerKid,
} from '../../../core/pool/memory.js'
import { parseNodeOptions } from '../../../options/node-flags.js'
import type { Options } from '../../../options/registry.js'
import { usesBuiltinKid } from '../../../options/serve-target.js'
import { collectNodeFlags } from '../../../parent/kids/spawn/node-arguments.js'
import { readEnvironment } from '../../../parent/kids/spawn/release.js'
import type { LogLine, ReportedEffectOf } from '../../../parent/reporting/log-lines.js'
import { measureDescendants } from './child-memory.js'
import { measureMemory } from './memory.js'

/** Most apps do not even start with a smaller old space. */
const minOldSpaceMib = 32

/** The warning that memory allows no more kids. */
export function memoryShortageLine({ kids, memory }: ReportedEffectOf<'memoryShort'>): LogLine {
  const limit = `memory allows no more than ${pluralize(kids, 'kid')}`
  return [
    'warn',
    { event: 'memory.pool_limited', kids },
    `${limit}: ${describeMemory(memory)}; maxKids overrides this`,
  ]
}

/**
 * Describes how many kids like the one with `pid` fit, and whether their heaps may outgrow the
 * memory. Empty if memory figures are unavailable.
 */
export function memoryAdvice(pid: number, options: Options): string {
  const { maxKids, startKids } = options
  const memory = measureMemory([{ pid, isUp: true, childBytes: measureDescendants(pid) }])
  if (memory === undefined) return ''
  const kids = kidsThatFit(memory)
  const fewerNote = kids < maxKids ? `, fewer than maxKids (${maxKids})` : ''
  // A pool that is limited by memory still starts `startKids` kids.
  const startedKidCount = options.policies.limitsPoolByMemory ? startKids : maxKids
  const fitText = `memory is enough for ${pluralize(kids, 'kid')}${fewerNote}: ${describeMemory(memory)}\n`
  return `${fitText}${heapWarning(memory, startedKidCount, probeHeapLimit(options))}`
}

/**
 * A warning if V8 would let the heaps of `kids` kids grow beyond the memory limit; otherwise empty.
 */
export function heapWarning(
  memory: MemoryReading,
  kids: number,
  heapLimit: number | undefined,
): string {
  const fittingOldSpaceMib =
    heapLimit === undefined ? undefined : maxOldSpaceBytesPerKid(memory, kids, heapLimit)
  if (heapLimit === undefined || fittingOldSpaceMib === undefined) return ''
  const [heap, all] = [heapLimit, memory.limit].map((bytes) => formatBytes(bytes))
  const heapGrowthText = `the heaps of ${kids} kids may each grow to ${heap}, but total memory is ${all}`
  const remedy =
    fittingOldSpaceMib < minOldSpaceMib
      ? 'start fewer kids'
      : `pass --max-old-space-size=${fittingOldSpaceMib}`
  return `${heapGrowthText}: ${remedy}, or the kernel may kill kids\n`
}

/** Describes the figures that determine how many kids fit. */
function describeMemory(memory: MemoryReading): string {
  const sizes = [memory.limit, bytesUsedByOthers(memory), expectedKidBytes(memory)]
  const [all, others, each] = sizes.map((bytes) => formatBytes(bytes))
  return `other processes use ${others} of ${all}, and each kid may need ${each}`
}

/** Only flags that change the heap size are passed on, because others may load modules. */
const heapFlagPattern = /^--.*(heap|space)-size/
const heapLimitScript = 'process.stdout.write(String(v8.getHeapStatistics().heap_size_limit))'

/**
 * V8's heap limit in bytes under the kids' flags; undefined for kids in other languages, or if the
 * probe fails.
 */
export function probeHeapLimit(options: Options): number | undefined {
  if (!usesBuiltinKid(options.serves)) return undefined
  // The probe runs as the parent's user, so it gets no other variable of the kids' env files.
  const { NODE_OPTIONS: fromEnvFile = '' } = readEnvironment(options).envFileVariables
  const { NODE_OPTIONS = fromEnvFile, ...env } = { ...process.env, ...options.env }
  const flags = [...parseNodeOptions(NODE_OPTIONS), ...collectNodeFlags(options)]
    .filter(({ name }) => heapFlagPattern.test(name))
    .flatMap((flag) => flag.originalArgs)
  try {
    const output = execFileSync(process.execPath, [...flags, '--eval', heapLimitScript], {
      env,
      encoding: 'utf8',
      timeout: 5_000,
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    return Number(output) || undefined
  } catch {
    return undefined
  }
}
