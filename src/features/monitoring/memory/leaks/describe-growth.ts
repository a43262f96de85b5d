/** Puts a kid's heap profile into words. It has sizes and code locations, but no values. Pure. */

import { formatBytes } from '../../../../common/format.js'
import { escapeInvisibleCharacters } from '../../../../parent/kids/sanitize.js'
import type { HeapProfile } from '../../../../protocol/heap-reports.js'

/** Smaller amounts are a few samples, or belong to requests in progress. */
const minReportedBytes = 200_000
const minShareOfLargest = 0.05
/** Two frames, as the kid formats them. A kid chooses this text. */
const maxFrameLength = 620

/**
 * Lists where the memory is, largest first, such as `31 MB from rememberVisit (/srv/app.js:4:23)`.
 */
export function listMemoryGrowth({ sites, heap, buffers, native }: HeapProfile): string[] {
  const inHeap: [number, string][] = sites?.map(({ bytes, frame }) => [
    bytes,
    `from ${escapeInvisibleCharacters(frame.slice(0, maxFrameLength))}`,
  ]) ?? [[heap, 'in the heap, whose profiler was not available']]
  const parts: [number, string][] = [...inHeap, [buffers, 'outside the heap, in Buffers']]
  // This is only what is left of the RSS. It also moves with V8's own memory and malloc's free
  // lists.
  if (native > Math.max(heap + buffers, 25 * minReportedBytes))
    parts.push([native, 'outside the heap, in native code'])
  const largest = Math.max(...parts.map(([bytes]) => bytes))
  return parts
    .filter(([bytes]) => bytes >= Math.max(minReportedBytes, minShareOfLargest * largest))
    .sort(([a], [b]) => b - a)
    .map(([bytes, where]) => `${formatBytes(bytes)} ${where}`)
}

/** The same as one clause. */
export function describeMemoryGrowth(profile: HeapProfile): string {
  const seconds = Math.max(1, Math.round(profile.durationMs / 1_000))
  const growth = listMemoryGrowth(profile).join('; ') || 'too little to name'
  return `allocated in the last ${seconds} s and still alive: ${growth}`
}
