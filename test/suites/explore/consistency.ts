/**
 * Checks that a simulated kid's counts match its connections, and that the parent's counts match
 * the kid's.
 */

import { PARKED_SEQ } from '../../../src/protocol/limits.js'
import { parseStatus } from '../../../src/protocol/statuses.js'
import type { SimulatedKid } from '../../../src/tools/simulate/kid.js'
import type { SimulatedParent } from '../../../src/tools/simulate/parent.js'

interface KidsAndParent {
  readonly kids: ReadonlyMap<number, SimulatedKid>
  readonly parent: SimulatedParent
  /** The numbers of the kids that have violated the protocol on purpose. */
  readonly misbehaving: ReadonlySet<number>
}

/** The mismatches between a kid's slot scheduler and its actual connections. */
export function schedulerViolations({ number, scheduler, connections }: SimulatedKid): string[] {
  let [working, further, parked, waiting, queued] = [0, 0, 0, 0, 0]
  for (const { runningWork, waitingWork } of connections) {
    if (runningWork > 0) {
      working++
      further += runningWork - 1
    } else {
      parked++
      if (waitingWork.length > 0) waiting++
    }
    queued += waitingWork.length
  }
  const rules: Record<string, boolean> = {
    'connections at work': scheduler.activeConnectionCount === working,
    'further work': scheduler.extraSlots === further,
    'parked connections': scheduler.parkedCount === parked,
    'requests that wait': scheduler.waitingCount === waiting,
    'the queue': scheduler.queue.length === queued,
    'its slots': scheduler.activeConnectionCount <= scheduler.maxRunning,
    'who must wait':
      queued === 0 ||
      scheduler.isNewestFirst ||
      scheduler.maxRunning - scheduler.activeConnectionCount - scheduler.extraSlots <=
        Number(scheduler.reservedUntil !== undefined),
  }
  const mismatches = Object.keys(rules).filter((what) => !rules[what])
  return mismatches.map((what) => `the slot scheduler of kid ${number} is wrong about ${what}`)
}

/**
 * Checks that the parent's count, plus the statuses still in the pipe, equals what the kid has
 * reported.
 */
export function parentViewViolations(
  { number, io, scheduler }: SimulatedKid,
  parent: SimulatedParent,
): string[] {
  const record = parent.state.kids.get(number)
  // Skip this if the parent holds a partial line, which is no longer in the pipe.
  if (record === undefined || record.stage === 'killed' || io.statusPipe.isMidLine) return []
  // journal.test.ts checks the counts while records are unread.
  if (parent.actions.pipesWithJournal.get(number)?.journal?.readNewCount() !== undefined) return []
  let heldCount = record.held
  for (const text of io.statusPipe.bufferedText.split('\n')) {
    const line = parseStatus(text)
    if (typeof line === 'string') continue
    // The connections of an order for the queue start out parked.
    if (line.type === 'accepted' || line.type === 'failed')
      heldCount += record.order?.isForRequestQueue ? 0 : line.count
    else if (line.type === 'resume') heldCount += line.count
    else if (line.type === 'park' || line.type === 'detach') heldCount -= line.count
    else if (line.type === 'done' || line.type === 'cut' || line.type === 'skip') {
      if (line.seq !== PARKED_SEQ) heldCount -= line.count
    }
  }
  if (heldCount === scheduler.reportedActiveCount) return []
  return [
    `kid ${number} has reported ${scheduler.reportedActiveCount} connections in slots, but the parent counts ${heldCount}`,
  ]
}

/** All inconsistencies between the kids and their parent. Misbehaving kids are skipped. */
export function consistencyViolations({ kids, parent, misbehaving }: KidsAndParent): string[] {
  const honestKids = [...kids.values()].filter(
    ({ isAlive, number }) => isAlive && !misbehaving.has(number),
  )
  return honestKids.flatMap((kid) => [
    ...schedulerViolations(kid),
    ...parentViewViolations(kid, parent),
  ])
}
