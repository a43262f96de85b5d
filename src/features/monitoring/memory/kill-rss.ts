/** Kills kids that exceed `killRss`. The parent measures them, because a kid may be blocked. */

import { formatBytes } from '../../../common/format.js'
import { formatSize } from '../../../options/sizes.js'
import type { ParentView } from '../../../parent/loop/parent-view.js'
import { anonymousBytes } from '../../../system/processes/process-memory.js'
import { readProcessStat } from '../../../system/processes/stat.js'

/** A kid can overshoot by what it allocates in this time. A poll takes about 20 us per kid. */
const pollIntervalMs = 50

export class KillRssPoller {
  #timer: NodeJS.Timeout | undefined

  /** Polls until no kid with a limit is left. Call this whenever such a kid is spawned. */
  start(parent: ParentView): void {
    this.#timer ??= setInterval(() => this.#poll(parent), pollIntervalMs).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  #poll(parent: ParentView): void {
    let hasLimitedKid = false
    for (const { number: kid, generation, stage } of parent.state.kids.values()) {
      // A kid keeps its own limit, so that a reload to a lower one cuts no running job.
      const { killRss, preload } = parent.optionsOfGeneration(generation)
      if (killRss === undefined || stage === 'killed') continue
      hasLimitedKid = true
      const bytes = readKidBytes(parent.pidOf(kid), preload !== 'off')
      if (bytes === undefined || bytes <= killRss) continue
      const detail = `it uses ${formatBytes(bytes)}, and killRss is ${formatSize(killRss)}`
      parent.dispatch({ type: 'overMemoryLimit', kid, detail })
    }
    if (!hasLimitedKid) this.stop()
  }
}

/** As for `maxRss`, preloaded files do not count. Its smaps_rollup is too slow to poll, at 1 ms. */
function readKidBytes(pid: number | undefined, isPreloaded: boolean): number | undefined {
  if (pid === undefined) return undefined
  return isPreloaded ? anonymousBytes(pid) : readProcessStat(pid)?.rss
}
