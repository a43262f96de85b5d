/**
 * Samples the process state and CPU time of kids that seem stuck, so that the log can describe what
 * a killed kid was doing.
 */

import { formatDuration } from '../../../common/format.js'
import type { KidNumber } from '../../../core/id-types.js'
import { isIdle } from '../../../core/kids/kid-states.js'
import type { ParentFeature, ProcessActivitySampler } from '../../../parent/loop/features.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import { type ProcessStat, readProcessStat } from '../../../system/processes/stat.js'

/** How long a kid may stay in one non-idle state before it is sampled. */
const stuckAfterMs = 100
/** Over a shorter interval, the kernel's clock ticks are too coarse to measure CPU usage. */
const minSampleGapMs = 100
/** An older sample belongs to an earlier time when the kid seemed stuck. */
const maxSampleGapMs = 3_000

/** A reading of /proc/PID/stat. Linux only. */
interface ProcessSample extends ProcessStat {
  readonly sampledAt: number
}

export function createProcessActivitySampler(
  server: ServerView,
): ParentFeature & ProcessActivitySampler {
  /** The last two samples of each kid that seemed stuck, newest first. */
  const samples = new Map<KidNumber, readonly ProcessSample[]>()
  const sampleKid = (kid: KidNumber) => {
    const pid = server.parent?.pidOf(kid)
    const stat = pid === undefined ? undefined : readProcessStat(pid)
    if (stat === undefined) return
    const previousSamples = samples.get(kid) ?? []
    samples.set(kid, [{ sampledAt: performance.now(), ...stat }, ...previousSamples.slice(0, 1)])
  }
  return {
    onTick() {
      const cutoff = performance.now() - stuckAfterMs
      for (const kid of server.parent?.state.kids.values() ?? []) {
        if (!isIdle(kid) && kid.since < cutoff) sampleKid(kid.number)
      }
    },
    sampleKid,
    getKidActivity: (kid) => ({ processSummary: describeActivity(samples.get(kid)) }),
    onEvent(event) {
      if (event.type === 'gone') samples.delete(event.kid)
    },
  }
}

/**
 * Describes the process from its last two samples, in words that follow "it was". Empty if there is
 * no sample.
 */
function describeActivity([last, previous]: readonly ProcessSample[] = []): string {
  if (last === undefined) return ''
  const description = stateDescriptions[last.state]
  if (description !== undefined) return description
  const elapsedMs = previous === undefined ? 0 : last.sampledAt - previous.sampledAt
  const isRunning = last.state === 'R'
  if (previous === undefined || elapsedMs < minSampleGapMs || elapsedMs > maxSampleGapMs)
    return isRunning ? 'running' : 'asleep'
  const cpuPercent = Math.min(100, Math.round((100 * (last.cpu - previous.cpu)) / elapsedMs))
  const elapsed = formatDuration(elapsedMs, 'seconds')
  return cpuPercent < 5 && !isRunning ? 'asleep' : `running, ${cpuPercent} % of the last ${elapsed}`
}

/** Process states that need no further explanation. */
const stateDescriptions: Readonly<Record<string, string>> = {
  D: 'waiting for disk I/O',
  T: 'stopped by a signal',
  t: 'stopped by a debugger',
}
