/**
 * Records which kids the kernel wakes up. It makes one connection at a time and reads every kid's
 * context switch count after each.
 */

import { setTimeout as pause } from 'node:timers/promises'
import { close, connect, poll, read, resetOnClose, writeText } from '../../system/descriptors.js'
import { voluntarySwitches } from './counters.js'
import type { Herd } from './herds.js'
import type { TimelineLine } from './results.js'
import type { StrategyName } from './strategies.js'

const mostConnections = 40
const mostWakes = 2_000
/** A kid that has not woken for this long counts as asleep. On a busy machine some wake late. */
const settling = 4
/** Limits the wait for all kids to sleep, because some kids also wake for other reasons. */
const mostLooks = 25
/** How long to wait for a response. */
const patience = 2_000_000

/** Records the wakeups of an idle herd. */
export async function recordTimeline(
  herd: Herd,
  strategy: StrategyName,
  signal: AbortSignal,
): Promise<TimelineLine> {
  const { kidPids, counts } = herd
  const look = () =>
    kidPids.map((pid, kid) => ({
      switches: voluntarySwitches(pid),
      accepted: counts.of(kid, 'accepted'),
    }))
  const wakes: [kid: number, us: number, got: 0 | 1][] = []
  const connections = Math.min(mostConnections, Math.floor(mostWakes / kidPids.length))
  let before = await asleep(look)
  let first: number | undefined
  for (let i = 0; i < connections; i++) {
    signal.throwIfAborted()
    const begun = performance.now() * 1000
    first ??= begun
    exchange(herd.port)
    const after = await asleep(look)
    for (const [kid, { switches, accepted }] of after.entries()) {
      const was = before[kid]
      if (was === undefined || switches === was.switches) continue
      wakes.push([kid, Math.round(begun - first), accepted > was.accepted ? 1 : 0])
    }
    before = after
  }
  return { type: 'timeline', strategy, kids: kidPids.length, wakes }
}

/**
 * Polls until no kid has woken between two readings, so that one connection's wakeups are not
 * attributed to the next.
 */
async function asleep<Look extends { readonly switches: number }>(
  look: () => Look[],
): Promise<Look[]> {
  let last = look()
  for (let looks = 1; looks < mostLooks; looks++) {
    await pause(settling)
    const next = look()
    const isStill = next.every(({ switches }, kid) => switches === last[kid]?.switches)
    last = next
    if (isStill) break
  }
  return last
}

/** Makes one light request. A failure leaves a gap in the timeline. */
function exchange(port: number): void {
  const fd = connect('127.0.0.1', port)
  if (fd < 0) return
  resetOnClose(fd)
  const answer = Buffer.alloc(1)
  writeText(fd, '\0')
  // Read the response, then EOF.
  for (let i = 0; i < 2; i++) {
    if (poll(Int32Array.of(fd), patience) <= 0 || read(fd, answer) <= 0) break
  }
  close(fd)
}
