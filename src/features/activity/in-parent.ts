/**
 * Samples the process state and CPU time of kids that seem stuck, so that the log can describe what
 * a killed kid was doing.
 */

import { isIdle } from '../../core/kids/kid-states.js'
import type { KidNumber } from '../../core/numbers.js'
import { attachToServers } from '../../parent/server/preforker.js'
import { type Stat, statOf } from '../../system/processes/stat.js'

/** How long a kid may stay in one non-idle state before it is sampled. */
const patience = 100
/** Over a shorter interval, the kernel's clock ticks are too coarse to measure CPU usage. */
const shortest = 100
/** An older sample belongs to an earlier time when the kid seemed stuck. */
const longest = 3_000

/** A reading of /proc/PID/stat. Linux only. */
interface Look extends Stat {
  readonly at: number
}

attachToServers((server) => {
  /** The last two samples of each kid that seemed stuck, newest first. */
  const looks = new Map<KidNumber, readonly Look[]>()
  const lookAt = (kid: KidNumber) => {
    const pid = server.parent?.pidOf(kid)
    const stat = pid === undefined ? undefined : statOf(pid)
    if (stat === undefined) return
    const before = looks.get(kid) ?? []
    looks.set(kid, [{ at: performance.now(), ...stat }, ...before.slice(0, 1)])
  }
  return {
    look() {
      const before = performance.now() - patience
      for (const kid of server.parent?.state.kids.values() ?? []) {
        if (!isIdle(kid) && kid.since < before) lookAt(kid.number)
      }
    },
    condemned: lookAt,
    doing: (kid) => ({ was: inWords(looks.get(kid)) }),
    hear(news) {
      if (news.type === 'gone') looks.delete(news.kid)
    },
  }
})

/**
 * Describes the process from its last two samples, in words that follow "it was". Empty if there is
 * no sample.
 */
function inWords([last, before]: readonly Look[] = []): string {
  if (last === undefined) return ''
  const words = states[last.state]
  if (words !== undefined) return words
  const time = before === undefined ? 0 : last.at - before.at
  const runs = last.state === 'R'
  if (before === undefined || time < shortest || time > longest) return runs ? 'running' : 'asleep'
  const share = Math.min(100, Math.round((100 * (last.cpu - before.cpu)) / time))
  const seconds = (time / 1_000).toFixed(1)
  return share < 5 && !runs ? 'asleep' : `running, ${share} % of the last ${seconds} s`
}

/** Process states that need no further explanation. */
const states: Readonly<Record<string, string>> = {
  D: 'waiting for disk I/O',
  T: 'stopped by a signal',
  t: 'stopped by a debugger',
}
