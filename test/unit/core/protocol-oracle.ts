/**
 * An independent model of which statuses the protocol allows when, to check the core's validation
 * against.
 */

import type { Kid } from '../../../src/core/kids/kid-record.js'
import type { Status } from '../../../src/protocol/statuses.js'

/** Whether the protocol allows this kid to send this status now. */
export function isAllowedStatus(kid: Kid, status: Status): boolean {
  const isUp = kid.slots > 0
  const isReady = isUp || kid.readySlots > 0
  const freeSlots = kid.canOvercommit ? Number.POSITIVE_INFINITY : kid.slots - kid.held
  const countHolds = (seq: number) =>
    kid.activeBatches.filter((hold) => hold.seq === seq).reduce((sum, { count }) => sum + count, 0)
  switch (status.type) {
    case 'idle':
      return !isReady
    case 'cleanup':
      return true
    case 'accepted':
    case 'failed':
      if (!isUp || kid.order?.seq !== status.seq) return false
      return (
        status.count <=
        Math.min(kid.order.count, kid.order.isForRequestQueue ? status.count : freeSlots)
      )
    case 'done':
    case 'skip':
    case 'cut':
      return isUp && status.count <= (status.seq === 0 ? kid.parked : countHolds(status.seq))
    case 'resume':
      return isUp && status.count <= Math.min(kid.parked, freeSlots)
    case 'waiting':
      return isUp && status.count <= kid.parked
    case 'park':
    case 'detach':
      return isUp && status.count <= countHolds(status.seq)
    case 'ended':
      return isUp && status.count <= kid.detached
    case 'detached':
    case 'client':
      return isUp && (kid.reportInProgress?.listedCount ?? 512) < 512
    case 'reported':
      return isUp && kid.reportInProgress !== undefined
    case 'pong':
      return isUp && kid.supportsPing && kid.ping !== undefined
    case 'abandoned':
    case 'overload':
    case 'queued':
    case 'adopted':
    case 'sessions':
    case 'failure':
    case 'awaits':
    case 'predrained':
      return isUp
    case 'queues':
      return isUp && status.listener < kid.emptyAnswers.length
    case 'label':
      return isUp && countHolds(status.seq) > 0
    case 'leaving':
      return isReady && !kid.announcedLeaving
    case 'shutdown':
      return isReady
  }
}
