/**
 * Reaps orphans: zombie children of this process that are not kids. Only a service does this; see
 * below.
 */

import type { EventLogger } from '../../../common/log-events.js'
import { findZombies, reapChild } from './system/children.js'

/**
 * Node.js reaps its own children immediately, so nobody is waiting for a zombie that is older than
 * this.
 */
const reapDelayMs = 1_000
/** The minimum time between two log lines. */
const minLogIntervalMs = 60_000

/*
 * Orphans come from kids that start processes as siblings (CLONE_PARENT) and, if this process is
 * PID 1 of a container, from any program there that leaves processes behind. Each zombie holds its
 * pid and counts against its user's limits.
 *
 * The library does not reap them, because the embedding program may wait for children in its own
 * way.
 */
/** Starts reaping, triggered by SIGCHLD. Returns a function that stops it. */
export function reapOrphans(log: EventLogger): () => void {
  /** The zombies found by the previous scan. */
  let previousZombies = new Set<number>()
  let reapedCount = 0
  let loggedAt = Number.NEGATIVE_INFINITY
  let timer: NodeJS.Timeout | undefined
  let isClosed = false
  const scheduleScan = () => {
    if (!isClosed) timer ??= setTimeout(reapZombies, reapDelayMs).unref()
  }
  const reapZombies = () => {
    const zombies = findZombies()
    const remaining = zombies.filter((pid) => !previousZombies.has(pid) || !reapChild(pid))
    previousZombies = new Set(remaining)
    reapedCount += zombies.length - remaining.length
    const now = performance.now()
    if (reapedCount > 0 && now >= loggedAt + minLogIntervalMs) {
      const origin = process.pid === 1 ? 'were left to process 1' : 'are no kids'
      log.info(
        { event: 'parent.orphans_reaped', reaped: reapedCount },
        `reaped dead processes that ${origin}: ${reapedCount}`,
      )
      reapedCount = 0
      loggedAt = now
    }
    timer = undefined
    // Restart the timer after the next poll phase. If this process was paused, Node.js must get to
    // reap first.
    if (remaining.length > 0) setImmediate(scheduleScan)
  }
  process.on('SIGCHLD', scheduleScan)
  // Some children may have died before this process called exec.
  scheduleScan()
  return () => {
    isClosed = true
    process.off('SIGCHLD', scheduleScan)
    clearTimeout(timer)
  }
}
