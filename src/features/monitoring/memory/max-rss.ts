/** Replaces kids that exceed `maxRss`. */

import { formatBytes } from '../../../common/format.js'
import type { EventLogger } from '../../../common/log-events.js'
import { hasBeenUp } from '../../../core/kids/ending.js'
import { awaitsSuccessor } from '../../../core/kids/recycling.js'
import { formatSize } from '../../../options/sizes.js'
import type { ParentView } from '../../../parent/loop/parent-view.js'
import { anonymousBytes, privateBytes } from '../../../system/processes/process-memory.js'
import { readProcessStat } from '../../../system/processes/stat.js'
import { ReplacementBackoff } from './backoff.js'
import type { LeakGuard } from './leaks/guard.js'

/** Returns the check to run once a second. */
export function createMaxRssCheck(
  log: EventLogger,
  leaks: LeakGuard,
): (parent: ParentView) => void {
  let backoff = new ReplacementBackoff()
  let generation = 1
  return (parent) => {
    const { kids, generations } = parent.state
    if (generation !== generations.current) backoff = new ReplacementBackoff()
    generation = generations.current
    const now = performance.now()
    for (const record of kids.values()) {
      const { number: kid, generation: own, upAt } = record
      // A canary is newer than the current generation, and runs under its own options.
      const { maxRss, preload } = parent.optionsOfGeneration(Math.max(own, generation))
      if (maxRss === undefined) continue
      const isChecked =
        !awaitsSuccessor(record) && hasBeenUp(record) && backoff.doesLimitApply(upAt, now)
      const pid = isChecked ? parent.pidOf(kid) : undefined
      const bytes = pid === undefined ? 0 : (measureKidMemory(pid, preload !== 'off', maxRss) ?? 0)
      if (bytes <= maxRss) {
        leaks.recordRss(kid, bytes, maxRss)
        continue
      }
      const size = formatBytes(bytes)
      parent.dispatch({ type: 'recycle', kid, reason: `maxRss: ${size}` })
      // The core refuses during an overload or a freeze.
      if (awaitsSuccessor(record)) leaks.explainRssGrowth(kid)
      const graceMs = backoff.recordReplacement(upAt, now)
      if (graceMs === 0) continue
      log.warn(
        { event: 'memory.max_rss_backoff', kid, graceMs },
        `kids keep exceeding maxRss right after their start: kid ${kid} has ${size}, and the limit is ${formatSize(maxRss)}; new kids may exceed it for their first ${graceMs / 1_000} s, but consider raising it`,
      )
    }
  }
}

/**
 * The bytes of a kid that count against `limit`: its RSS, or with `privateOnly` its private memory.
 * Reading that takes the kernel a millisecond, so it is done only if the RSS exceeds the limit.
 * gVisor lacks that figure, and only root may read it for an undumpable kid. Anonymous memory is
 * the closest substitute.
 */
export function measureKidMemory(
  pid: number,
  privateOnly: boolean,
  limit: number,
): number | undefined {
  const residentBytes = readProcessStat(pid)?.rss
  return privateOnly && residentBytes !== undefined && residentBytes > limit
    ? (privateBytes(pid) ?? anonymousBytes(pid))
    : residentBytes
}
