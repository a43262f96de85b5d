/**
 * The kid's side of `leakGuard`: reports a high heap after each major collection, and samples
 * allocations on the parent's command. A kid with a small heap sends nothing and loads no module.
 */

import type { PerformanceObserverEntryList } from 'node:perf_hooks'
import { loadBuiltinModule } from '../../common/builtins.js'
import type { KidFeature } from '../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../kid/lifecycle/kid-process.js'
import { minDefaultOldSpaceBytes, oldSpaceLimit, readHeapFlags } from './kid/heap-limit.js'
import { HeapSampler } from './kid/heap-sampler.js'
import { type HeapMessage, type HeapReading, heapShareToReport, splitMessage } from './protocol.js'

/** NODE_PERFORMANCE_GC_MAJOR of node:perf_hooks. */
const majorGcKind = 4

export function attach(kid: KidProcess): KidFeature {
  // Read now, because the app may change the environment for its child processes.
  const flags = readHeapFlags(process.env.NODE_OPTIONS ?? '', process.execArgv, readMemorySize)
  const minHighBytes = heapShareToReport * (flags.oldSpaceBytes ?? minDefaultOldSpaceBytes)
  let initial = 0
  let aliveBytes = 0
  let sampler: HeapSampler | undefined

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
    const limit = oldSpaceLimit(flags, v8.getHeapStatistics().heap_size_limit, process.versions.v8)
    return { type: 'reading', used, limit, committed, large, initial }
  }
  const onMajorCollection = () => {
    const { heapUsed } = process.memoryUsage()
    const reading = heapUsed < minHighBytes ? undefined : readHeap()
    aliveBytes = reading?.used ?? heapUsed
    sampler?.recordGarbageCollection(aliveBytes)
    if (reading && reading.used >= heapShareToReport * reading.limit && kid.isUp) send(reading)
  }

  kid.onHeapCommand = ignoreErrors((command) => {
    if (command === 'sample') sampler ??= new HeapSampler(aliveBytes)
    else if (command === 'profile') sampler?.takeProfile(readHeap).then(send, () => {})
    else {
      sampler?.stop()
      sampler = undefined
    }
  })
  const observe = ignoreErrors(() => {
    initial = process.memoryUsage().heapUsed
    aliveBytes = initial
    const onEntries = ignoreErrors((entries: PerformanceObserverEntryList) => {
      const isMajor = (entry: object) => Reflect.get(entry, 'detail').kind === majorGcKind
      if (entries.getEntries().some(isMajor)) onMajorCollection()
    })
    new PerformanceObserver(onEntries).observe({ type: 'gc' })
  })
  return { onHandlerLoaded: () => observe(undefined) }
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
