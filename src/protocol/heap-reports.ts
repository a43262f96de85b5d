/** The notifications in which a kid reports on its heap, for `leakGuard`. Pure. */

/** Sent after a major collection that has left the heap high. All sizes are in bytes. */
export interface HeapReading {
  readonly type: 'heapReading'
  /** What is alive in the old generation, and its configured limit. */
  readonly used: number
  readonly limit: number
  /** V8 would have aborted the kid, which now lives on its reserve. */
  readonly isOnReserve?: boolean
  /** The most that free memory allows for the reserve, if known. */
  readonly maxReserve?: number | undefined
  /** The size of the old generation's pages. */
  readonly committed?: number
}

/** The answer to `profile`: what the kid has added since `sample`, and has not freed. */
export interface HeapProfile {
  readonly type: 'heapProfile'
  /** Taken after the collection that the profile forces. */
  readonly reading: HeapReading
  readonly durationMs: number
  /** The growth of the live heap, of Buffers, and of all other memory of the process. */
  readonly heap: number
  readonly buffers: number
  readonly native: number
  /** The largest first; null if V8's sampling heap profiler could not be used. */
  readonly sites: readonly AllocationSite[] | null
}

export interface AllocationSite {
  readonly bytes: number
  readonly frame: string
}

export type HeapReport = HeapReading | HeapProfile

/** From this share of its limit, a kid reports its heap. */
export const heapShareToReport = 0.4

/** The reserve is a quarter of the limit, but at least this: seconds of a fast leak. */
export const minReserveBytes = 128 * 2 ** 20

export const maxAllocationSites = 3

const isSize = (value: unknown) => Number.isSafeInteger(value) && (value as number) >= 0

/** Checks what a kid has sent. */
export function isHeapReading({
  type,
  used,
  limit,
  isOnReserve = false,
  maxReserve = 0,
  committed = 0,
}: HeapReading): boolean {
  return (
    type === 'heapReading' &&
    [used, limit, maxReserve, committed].every(isSize) &&
    typeof isOnReserve === 'boolean'
  )
}

/** Checks what a kid has sent. */
export function isHeapProfile(profile: HeapProfile): boolean {
  const { type, reading, durationMs, heap, buffers, native, sites } = profile
  const isSite = (site?: AllocationSite) => isSize(site?.bytes) && typeof site?.frame === 'string'
  return (
    type === 'heapProfile' &&
    isHeapReading(reading ?? {}) &&
    [durationMs, heap, buffers, native].every(isSize) &&
    (sites === null ||
      (Array.isArray(sites) && sites.length <= maxAllocationSites && sites.every(isSite)))
  )
}
