/**
 * Limits the number of kids by available memory, and replaces kids that leak or grow too large.
 */

import { oldestDrainingKid } from '../../../core/kids/termination.js'
import { extraKidsThatFit } from '../../../core/pool/memory.js'
import type { MemoryLimits, ParentFeature } from '../../../parent/loop/features.js'
import type { ParentView } from '../../../parent/loop/parent-view.js'
import { withErrorLogging } from '../../../parent/reporting/error-logging.js'
import type { StatusSource } from '../../../parent/reporting/feature-stats.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import type { HeapReport } from '../../../protocol/heap-reports.js'
import { createOomKillDetector } from '../../../system/processes/oom-kills.js'
import { privateBytes } from '../../../system/processes/process-memory.js'
import { KillRssPoller } from './kill-rss.js'
import { LeakGuard } from './leaks/guard.js'
import { createMaxRssCheck } from './max-rss.js'
import { measurePoolMemory, memoryForKids } from './memory.js'
import { memoryShortageLine } from './memory-warnings.js'
import { ReloadMemory } from './reload-memory.js'

export function limitMemory(
  server: ServerView,
): ParentFeature & MemoryLimits & StatusSource & Pick<LeakGuard, 'sampleLeaks'> {
  const leaks = new LeakGuard(server)
  const checkMaxRss = createMaxRssCheck(server.log, leaks)
  const reloadMemory = new ReloadMemory(server.log)
  const killRssPoller = new KillRssPoller()
  return {
    createKidResource({ options, identifiers }) {
      if (options.killRss !== undefined && server.parent) killRssPoller.start(server.parent)
      if (options.leakGuard === 'off') return undefined
      const onReport = withErrorLogging(server.log, 'checking a heap', (report: HeapReport) => {
        if (server.parent) leaks.onHeapReport(server.parent, identifiers.number, report)
      })
      return { notificationHandlers: { heapReading: onReport, heapProfile: onReport } }
    },
    close: () => killRssPoller.stop(),
    checkReload: (options, kind) =>
      server.parent ? reloadMemory.check(server.parent, options, kind) : { drainsFirst: false },
    readMemory() {
      const { parent } = server
      const memory = parent && memoryForKids(parent)
      if (memory === undefined || parent?.state.rollout === undefined) return memory
      return { ...memory, isFull: reloadMemory.isFull(parent) }
    },
    onTick() {
      if (server.parent === undefined) return
      checkMemory(server.parent)
      checkMaxRss(server.parent)
      leaks.onTick(server.parent)
    },
    wasOutOfMemory: createOomKillDetector(),
    onEvent(event) {
      if (event.type === 'memoryShort') server.reporter.write(memoryShortageLine(event))
      else if (server.parent !== undefined) {
        leaks.onEvent(server.parent, event)
        reloadMemory.onEvent(server.parent, event)
      }
    },
    onKidExit: (kid) => server.parent && leaks.onKidEnded(server.parent, kid),
    sampleLeaks: (kid, durationMs) => leaks.sampleLeaks(kid, durationMs),
    serverStats: () => ({ leak: leaks.report }),
    kidDetails: ({ pid }) => ({ ownMemory: pid === undefined ? 0 : (privateBytes(pid) ?? 0) }),
  }
}

function checkMemory(parent: ParentView): void {
  // Some kids have been draining for longer than a stop allows, and there is no memory for new
  // ones.
  if (
    oldestDrainingKid(parent.state, performance.now()) !== undefined &&
    extraKidsThatFit(measurePoolMemory(parent), parent.state.kids.size) === 0
  ) {
    parent.dispatch({ type: 'noMemoryForKid' })
  }
}
