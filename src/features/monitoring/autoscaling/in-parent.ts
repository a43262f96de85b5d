/** Measures the load and the task limit for an autoscaling pool, and logs why it has grown. */

import type { KidNumber } from '../../../core/id-types.js'
import type { KidTimes } from '../../../core/pool/load.js'
import type { LoadReader, ParentFeature } from '../../../parent/loop/features.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import { type EventLoopRecord, monotonicOffsetMs } from '../../../system/event-loop.js'
import { hasFacility } from '../../../system/facilities.js'
import { usableCpus } from '../../../system/processes/cgroups.js'
import { cpuTimesOf } from '../../../system/processes/cpu-wait.js'
import { descriptorLimit } from '../../../system/processes/descriptor-limits.js'
import { readProcessStat } from '../../../system/processes/stat.js'
import { logPoolGrowth } from './growth-log.js'
import { watchTaskLimit } from './task-limit.js'

export function supportAutoscaling(
  server: ServerView,
  readEventLoop: (kid: KidNumber) => EventLoopRecord | undefined,
): LoadReader & { readonly hooks: readonly ParentFeature[] } {
  return {
    hooks: [logPoolGrowth(server), watchTaskLimit(server)],
    readLimits: () => ({ cores: usableCpus(), descriptorLimit: descriptorLimit() }),
    readKidTimes(kid): KidTimes | undefined {
      const pid = server.parent?.pidOf(kid)
      if (pid === undefined || !hasFacility('schedstat')) return undefined
      const eventLoop = readEventLoop(kid)
      const allThreads = readProcessStat(pid)
      const mainThread = cpuTimesOf(pid)
      if (!eventLoop || !mainThread || !allThreads) return undefined
      const { busyMs, busySince } = eventLoop
      const now = monotonicOffsetMs + performance.now()
      return {
        computingMs: allThreads.cpu + mainThread.waitMs,
        isRunnable: allThreads.state === 'R',
        busyMs,
        iterationMs: busySince === 0 ? 0 : Math.max(0, now - busySince),
      }
    },
  }
}
