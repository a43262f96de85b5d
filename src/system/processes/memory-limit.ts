/**
 * Reads the memory limit of this process and its kids, and how much of it is in use. Linux only.
 */

import { cgroupDirectories } from './cgroups.js'
import { parseProcField, readSmallProcFile } from './proc.js'

/** A memory limit and its current usage, in bytes. */
export interface MemoryLimit {
  readonly limit: number
  readonly used: number
}

/**
 * Returns the limit with the least room left, among this process's cgroups and the machine;
 * undefined if unavailable. `root` is a path prefix for /proc and /sys. Takes about 0.1 ms.
 * Processes slow down at this limit: the kernel throttles them above memory.high, or drops the
 * mapped files that they use.
 */
export function lowestMemoryLimit(root = ''): MemoryLimit | undefined {
  return readLowestLimit(root, 'soft')
}

/** Like `lowestMemoryLimit`, but for the point at which the kernel must swap or kill. */
export function lowestHardMemoryLimit(root = ''): MemoryLimit | undefined {
  return readLowestLimit(root, 'hard')
}

type LimitKind = 'soft' | 'hard'

const limitFiles: Readonly<Record<LimitKind, readonly string[]>> = {
  soft: ['memory.max', 'memory.limit_in_bytes', 'memory.high'],
  hard: ['memory.max', 'memory.limit_in_bytes'],
}

function readLowestLimit(root: string, kind: LimitKind): MemoryLimit | undefined {
  const info = readSmallProcFile(`${root}/proc/meminfo`)
  const total = parseProcField(info, 'MemTotal:') * 1_024
  const availableBytes = parseProcField(info, 'MemAvailable:') * 1_024
  const memoryLimits: MemoryLimit[] = []
  if (availableBytes > 0) memoryLimits.push({ limit: total, used: total - availableBytes })
  for (const folder of cgroupDirectories('memory', root)) {
    const limits = limitFiles[kind]
      .map((name) => Number.parseInt(readSmallProcFile(`${folder}/${name}`), 10))
      .filter((limit) => limit > 0)
    const limit = Math.min(...limits)
    // An unlimited cgroup reports "max", or in v1 a number larger than any machine's memory.
    if (limit < (total || Number.POSITIVE_INFINITY)) {
      memoryLimits.push({ limit, used: cgroupUsage(folder, kind) })
    }
  }
  return memoryLimits.sort((a, b) => a.limit - a.used - (b.limit - b.used))[0]
}

/** How many more bytes this process and its kids may swap out. */
export function freeSwapBytes(root = ''): number {
  const ofCgroups = cgroupDirectories('memory', root).flatMap((folder) => {
    const read = (name: string) =>
      Number.parseInt(readSmallProcFile(`${folder}/memory.${name}`), 10)
    // cgroup v1 limits only the sum of memory and swap.
    const v1Sum = read('memsw.limit_in_bytes') - read('memsw.usage_in_bytes')
    const v1Memory = read('limit_in_bytes') - read('usage_in_bytes')
    return [
      read('swap.max') - read('swap.current'),
      Number.isSafeInteger(v1Sum) ? v1Sum - v1Memory : Number.NaN,
    ]
  })
  const ofMachine = parseProcField(readSmallProcFile(`${root}/proc/meminfo`), 'SwapFree:') * 1_024
  return Math.max(0, Math.min(ofMachine, ...ofCgroups.filter(Number.isFinite)))
}

/**
 * A cgroup's usage without what the kernel reclaims when it needs memory: the page cache, and
 * slab caches such as those of dentries and inodes, which grow with every path that is looked up.
 */
function cgroupUsage(folder: string, kind: LimitKind): number {
  const [v2Usage = '', v1Usage = ''] = ['memory.current', 'memory.usage_in_bytes'].map((name) =>
    readSmallProcFile(`${folder}/${name}`),
  )
  const stat = readSmallProcFile(`${folder}/memory.stat`)
  // In cgroup v1, only the total_ fields include child groups.
  const statField = (name: string) =>
    parseProcField(stat, `total_${name}`) || parseProcField(stat, name)
  // The mapped bytes include shmem, which is in neither active_file nor inactive_file.
  const mappedBytes = statField(v1Usage === '' ? 'file_mapped' : 'mapped_file') - statField('shmem')
  const keptBytes = kind === 'soft' ? Math.max(0, mappedBytes) : 0
  const pageCacheBytes = statField('active_file') + statField('inactive_file') - keptBytes
  // v1 has only the total of kernel memory. Its unreclaimable part is about 1 MB per process.
  const slabBytes =
    v1Usage === ''
      ? statField('slab_reclaimable')
      : Number(readSmallProcFile(`${folder}/memory.kmem.usage_in_bytes`))
  return Math.max(0, Number(v2Usage || v1Usage) - Math.max(0, pageCacheBytes) - slabBytes)
}
