/**
 * The kid's side of `leakGuard`: reports a high heap after major collections, keeps a reserve for
 * the moment at which V8 would abort, and samples allocations on the parent's command. A kid with a
 * small heap sends nothing and loads no module.
 */

import { loadBuiltinModule } from '../../../common/builtins.js'
import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { reserveHeap, watchHeapLimit } from '../../../system/processes/heap-reserve.js'
import {
  type HeapFlags,
  minDefaultOldSpaceBytes,
  oldSpaceLimit,
  readHeapFlags,
} from './kid/heap-limit.js'
import { HeapSampler } from './kid/heap-sampler.js'
import {
  type HeapMessage,
  type HeapReading,
  heapShareToReport,
  minReserveBytes,
  splitMessage,
} from './protocol.js'

/** Must stay reachable, or its callback ends. */
let collections: FinalizationRegistry<undefined>

export function attach(kid: KidProcess): KidFeature {
  // Copied now, because the app may change them for its child processes.
  const nodeOptions = process.env.NODE_OPTIONS ?? ''
  const execArgv = [...process.execArgv]
  let flags: HeapFlags | undefined
  let initial = 0
  let reachedLimit: number | undefined
  let sampler: HeapSampler | undefined
  // V8 calls only the newest callback. One that the app adds wins, and so must that of this flag.
  let isReserveDue =
    !/--heapsnapshot[-_]near[-_]heap[-_]limit/.test(`${nodeOptions} ${execArgv}`) &&
    watchHeapLimit()

  const getFlags = () => {
    flags ??= readHeapFlags(nodeOptions, execArgv, readMemorySize)
    return flags
  }
  const send = (message: HeapMessage) => {
    for (const text of splitMessage(message)) kid.sendStatus({ type: 'heap', text })
  }
  const readHeap = (): HeapReading => {
    const v8 = loadBuiltinModule('v8')
    // A major collection empties the young generation, so what is there now came afterwards.
    const spaces = v8
      .getHeapSpaceStatistics()
      .filter((space) => !space.space_name.startsWith('new_'))
    const used = spaces.reduce((sum, space) => sum + space.space_used_size, 0)
    const committed = spaces.reduce((sum, space) => sum + space.space_size, 0)
    const large =
      spaces.find((space) => space.space_name === 'large_object_space')?.space_used_size ?? 0
    const limit =
      reachedLimit ??
      oldSpaceLimit(getFlags(), v8.getHeapStatistics().heap_size_limit, process.versions.v8)
    const isOnReserve = reachedLimit !== undefined
    return { type: 'reading', used, limit, isOnReserve, committed, large, initial }
  }
  const onLimitReached = ignoreErrors((limit: number) => {
    reachedLimit = limit
    send(readHeap())
  })
  const onMajorCollection = ignoreErrors(() => {
    // An app that runs out of heap while it starts must fail to start.
    if (!kid.isUp) return
    if (isReserveDue) reserveHeap(minReserveBytes, onLimitReached)
    isReserveDue = false
    const minHighBytes = heapShareToReport * (getFlags().oldSpaceBytes ?? minDefaultOldSpaceBytes)
    if (sampler === undefined && process.memoryUsage().heapUsed < minHighBytes) return
    const reading = readHeap()
    sampler?.recordGarbageCollection(reading.used)
    if (reading.used >= heapShareToReport * reading.limit) send(reading)
  })

  kid.onHeapCommand = ignoreErrors((command) => {
    if (command === 'profile') return void sampler?.takeProfile(readHeap).then(send, () => {})
    sampler?.stop()
    sampler = undefined
    if (command === 'sample') sampler = new HeapSampler(readHeap().used)
  })
  const observe = ignoreErrors(() => {
    observeMajorCollections(() => onMajorCollection(undefined))
    initial = process.memoryUsage().heapUsed
  })
  return { onHandlerLoaded: () => observe(undefined) }
}

/**
 * Only a major collection finalizes an object. A PerformanceObserver would also run after each
 * minor one, and costs milliseconds at the start. This misses a collection now and then.
 */
function observeMajorCollections(callback: () => void): void {
  collections = new FinalizationRegistry(() => {
    collections.register({}, undefined)
    callback()
  })
  collections.register({}, undefined)
}

function readMemorySize(): number {
  const os = loadBuiltinModule('os')
  return Math.min(os.totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY)
}

/**
 * `process.memoryUsage()` throws if the kid has no descriptor left, or there is no /proc. A missed
 * measurement must not crash the app.
 */
function ignoreErrors<Argument>(
  measure: (argument: Argument) => void,
): (argument: Argument) => void {
  return (argument) => {
    try {
      measure(argument)
    } catch {}
  }
}
