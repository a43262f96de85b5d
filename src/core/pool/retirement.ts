/** Chooses and retires the kids that a pool has too many. */

import { RETIRING } from '../../protocol/statuses.js'
import type { Kid } from '../kids/kid-record.js'
import { isBlocked } from '../kids/kid-states.js'
import { compareLoad } from '../kids/load-comparison.js'
import { isPoolMember } from '../kids/pool-indexes.js'
import { drainKid } from '../kids/termination.js'
import type { State } from '../state.js'
import type { Step } from '../step.js'
import { tryCountUnreadNotice } from '../unread-notices.js'
import { mustKeepFirstIndex } from './pool.js'

/**
 * Retires one spare kid, if that disconnects nobody.
 *
 * A parked connection may be an idle keep-alive connection, but also a quiet subscriber or a
 * relayed download, and it may resume at any moment. Only its kid knows, so that kid is sent
 * `retire` and decides. It declines by not answering, as does a kid that does not know the command.
 */
export function retireSpareKid(step: Step): void {
  const { state, now, effects } = step
  const { minSpare, idleTimeout } = state.settings
  const spareKids = listRemovableKids(state).filter(
    (kid) => !hasKnownClients(kid) && (minSpare > 0 || now - kid.since >= idleTimeout),
  )
  const emptyKid = spareKids.find(({ parked }) => parked === 0)
  if (emptyKid !== undefined) {
    retireKid(step, emptyKid)
    return
  }
  // In rotation, so that a kid that declines does not keep the others from retiring.
  const [kid] = spareKids.sort((a, b) => (a.retireSentAt ?? -1) - (b.retireSentAt ?? -1))
  if (kid === undefined) return
  kid.retireSentAt = now
  if (tryCountUnreadNotice(kid)) effects.push({ type: 'retire', kid: kid.number })
}

/** Drains a kid that gets no successor. */
export function retireKid(step: Step, kid: Kid): void {
  const { idleLowWater } = step.state.pool
  drainKid(step, kid, RETIRING)
  idleLowWater.currentMin--
  idleLowWater.previousMin--
}

/**
 * The kids that the pool can lose: those without sessions first, then the least loaded, and among
 * equals the one idle longest. Omits blocked kids, which would have to finish within the drain
 * timeout, and index 0 if the pool guarantees it.
 */
export function listRemovableKids({ kids, settings }: State): Kid[] {
  const canRetire = (kid: Kid) => isPoolMember(kid) && kid.stage !== 'pending' && !isBlocked(kid)
  const isKept = ({ index }: Kid) => index === 0 && mustKeepFirstIndex(settings)
  return [...kids.values()]
    .filter((kid) => canRetire(kid) && !isKept(kid))
    .sort(
      (a, b) =>
        Number(a.hasSessions) - Number(b.hasSessions) ||
        compareLoad(a, b) ||
        a.idleSequence - b.idleSequence,
    )
}

/** An open order counts, because the kid may have accepted a connection already. */
function hasKnownClients({ held, detached, waiting, order, hasSessions }: Kid): boolean {
  return held + detached + waiting > 0 || order !== undefined || hasSessions
}
