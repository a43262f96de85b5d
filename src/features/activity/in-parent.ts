/** What a kid's process did before it was killed, for the log. */

import { isIdle } from '../../core/kids/kid-states.js'
import type { KidNumber } from '../../core/numbers.js'
import { attachToServers } from '../../parent/server/preforker.js'
import { type Stat, statOf } from '../../system/processes/stat.js'

/** A kid may be in a state for so many milliseconds before it seems stuck. */
const patience = 100
/** Over a shorter time, in milliseconds, the ticks in which the kernel counts say nothing. */
const shortest = 100
/** A look that is older, in milliseconds, is of another time in which the kid seemed stuck. */
const longest = 3_000

/** Only Linux tells. */
interface Look extends Stat {
  readonly at: number
}

attachToServers((server) => {
  /** The last two looks at each kid that seemed stuck, the newest first. */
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

/** What the process did at the last look and before it, in words that follow "it was"; empty if the system does not tell. */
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

/** The states that explain everything. */
const states: Readonly<Record<string, string>> = {
  D: 'waiting for disk I/O',
  T: 'stopped by a signal',
  t: 'stopped by a debugger',
}
