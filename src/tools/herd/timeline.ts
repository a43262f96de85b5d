/**
 * Records which kids the kernel wakes up. It makes one connection at a time and reads every kid's
 * context switch count after each.
 */

import { setTimeout as pause } from 'node:timers/promises'
import { close, connect, poll, read, resetOnClose, writeText } from '../../system/descriptors.js'
import { readVoluntarySwitches } from '../../system/processes/scheduling-counters.js'
import type { Herd } from './herd-processes.js'
import type { TimelineLine } from './results.js'
import type { StrategyName } from './strategies.js'

const maxConnections = 40
const maxWakeups = 2_000
/** A kid that has not woken for this long counts as asleep. On a busy machine some wake late. */
const asleepAfterMs = 4
/** Limits the wait for all kids to sleep, because some kids also wake for other reasons. */
const maxPolls = 25
/** How long to wait for a response. */
const responseTimeoutUs = 2_000_000

/** Records the wakeups of an idle herd. */
export async function recordTimeline(
  herd: Herd,
  strategy: StrategyName,
  signal: AbortSignal,
): Promise<TimelineLine> {
  const { kidPids, sharedCounters } = herd
  const readCounters = () =>
    kidPids.map((pid, kid) => ({
      switches: readVoluntarySwitches(pid),
      accepted: sharedCounters.get(kid, 'accepted'),
    }))
  const wakes: [kid: number, us: number, got: 0 | 1][] = []
  const connections = Math.min(maxConnections, Math.floor(maxWakeups / kidPids.length))
  let before = await waitUntilAsleep(readCounters)
  let first: number | undefined
  for (let i = 0; i < connections; i++) {
    signal.throwIfAborted()
    const startedAt = performance.now() * 1000
    first ??= startedAt
    makeRequest(herd.port)
    const after = await waitUntilAsleep(readCounters)
    for (const [kid, { switches, accepted }] of after.entries()) {
      const previous = before[kid]
      if (previous === undefined || switches === previous.switches) continue
      wakes.push([kid, Math.round(startedAt - first), accepted > previous.accepted ? 1 : 0])
    }
    before = after
  }
  return { type: 'timeline', strategy, kids: kidPids.length, wakes }
}

/**
 * Polls until no kid has woken between two readings, so that one connection's wakeups are not
 * attributed to the next.
 */
async function waitUntilAsleep<Reading extends { readonly switches: number }>(
  readCounters: () => Reading[],
): Promise<Reading[]> {
  let last = readCounters()
  for (let polls = 1; polls < maxPolls; polls++) {
    await pause(asleepAfterMs)
    const next = readCounters()
    const isUnchanged = next.every(({ switches }, kid) => switches === last[kid]?.switches)
    last = next
    if (isUnchanged) break
  }
  return last
}

/** Makes one light request. A failure leaves a gap in the timeline. */
function makeRequest(port: number): void {
  const fd = connect('127.0.0.1', port)
  if (fd < 0) return
  resetOnClose(fd)
  const response = Buffer.alloc(1)
  writeText(fd, '\0')
  // Read the response, then EOF.
  for (let i = 0; i < 2; i++) {
    if (poll(Int32Array.of(fd), responseTimeoutUs) <= 0 || read(fd, response) <= 0) break
  }
  close(fd)
}
