/** Finds out what a kid allocates and keeps, with V8's sampling heap profiler. */

import type { HeapProfiler, Session } from 'node:inspector'
import { loadBuiltinModule } from '../../../../common/builtins.js'
import type { HeapProfile, HeapReading } from '../../../../protocol/heap-reports.js'
import { findLargestAllocationSites } from './allocation-sites.js'

/** The interval grows with the heap, so that the profile stays small and sampling cheap. */
const samplesPerHeap = 512
const minSamplingIntervalBytes = 32_768
/** V8 frees the memory of dead Buffers on another thread, after the collection. */
const bufferSweepDelayMs = 20
/** V8's page pool and remembered sets look like native memory: 40 MB beside 150 on Node.js 24. */
const uncountedHeapShare = 0.3

export class HeapSampler {
  readonly #startedAt = performance.now()
  readonly #memoryAtStart = measureMemory()
  /** The smallest heap since the start, which may have had garbage or a spike. */
  #minLiveBytes: number
  /** Undefined if the profiler is not available. It runs in this process and opens no port. */
  readonly #session: Session | undefined

  /** Starts sampling. `usedBytes` is the size of the old generation now. */
  constructor(usedBytes: number) {
    this.#minLiveBytes = usedBytes
    this.#session = startSampling(Math.max(minSamplingIntervalBytes, usedBytes / samplesPerHeap))
  }

  recordGarbageCollection(aliveBytes: number): void {
    this.#minLiveBytes = Math.min(this.#minLiveBytes, aliveBytes)
  }

  /** Forces a major collection, which blocks the event loop. Sampling goes on. */
  async takeProfile(readHeap: () => HeapReading): Promise<HeapProfile> {
    // Before the collection: the pages that it frees stay resident for a while.
    const before = measureMemory()
    const native =
      before.otherBytes - this.#memoryAtStart.otherBytes - uncountedHeapShare * before.heapBytes
    const profile = this.#session && getProfile(this.#session)
    const reading = readHeap()
    const durationMs = Math.round(performance.now() - this.#startedAt)
    await new Promise((resolve) => setTimeout(resolve, bufferSweepDelayMs).unref())
    return {
      type: 'heapProfile',
      reading,
      durationMs,
      heap: Math.max(0, reading.used - this.#minLiveBytes),
      buffers: Math.max(0, measureMemory().bufferBytes - this.#memoryAtStart.bufferBytes),
      native: Math.max(0, Math.round(native)),
      sites: profile === undefined ? null : findLargestAllocationSites(profile.head),
    }
  }

  /** Unlike `HeapProfiler.stopSampling`, this forces no collection. */
  stop(): void {
    this.#session?.disconnect()
  }
}

/** Splits the RSS. `heapTotal` would not do, because it includes pages that were never touched. */
function measureMemory(): { heapBytes: number; bufferBytes: number; otherBytes: number } {
  const v8 = loadBuiltinModule('v8')
  const heapBytes = v8.getHeapStatistics().total_physical_size
  const { rss, arrayBuffers: bufferBytes } = process.memoryUsage()
  return { heapBytes, bufferBytes, otherBytes: rss - heapBytes - bufferBytes }
}

function startSampling(samplingInterval: number): Session | undefined {
  let session: Session
  try {
    const inspector = loadBuiltinModule('inspector')
    session = new inspector.Session()
    session.connect()
  } catch {
    // This Node.js has no inspector, or its permission model forbids it.
    return undefined
  }
  // V8 has one such profiler. If --heap-prof or an APM agent uses it, our stop would end theirs.
  if (getProfile(session) !== undefined) {
    session.disconnect()
    return undefined
  }
  session.post('HeapProfiler.startSampling', { samplingInterval })
  return session
}

/** Undefined if the profiler is not running. A session in the same thread answers synchronously. */
function getProfile(session: Session): HeapProfiler.SamplingHeapProfile | undefined {
  let profile: HeapProfiler.SamplingHeapProfile | undefined
  session.post('HeapProfiler.getSamplingProfile', (error, result) => {
    if (error === null) profile = result.profile
  })
  return profile
}
