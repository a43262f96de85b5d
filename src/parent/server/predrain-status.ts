/** Reports what one copy waits for before its drain: see core/kids/predrain.ts. */

import { AWAITS_REQUEST, AWAITS_TCP_CLIENT } from '../../protocol/statuses.js'
import type { ParentView } from '../loop/parent-view.js'
import type { ServerLifecycle } from './lifecycle.js'
import { describePredrain, type PredrainStatus } from './predrain-text.js'

/** Undefined unless a copy is waiting. */
export function readPredrainStatus(parent: ParentView | undefined): PredrainStatus | undefined {
  const predrain = parent?.state.predrain
  if (parent === undefined || predrain === undefined) return undefined
  // If something else has drained the copy, the core ends the wait only in its next turn.
  if (parent.state.kids.get(predrain.kid)?.stage !== 'up') return undefined
  const leftMs = Math.max(0, Math.round(predrain.endsAt - performance.now()))
  const { kid = predrain.kid, awaits } = predrain.busyKids.find((busy) => busy.awaits) ?? {}
  if (awaits === undefined) return { kid, leftMs }
  // The scoreboard does not show which of these requests the kid waits for.
  const { label = '' } = awaits === AWAITS_REQUEST ? parent.getKidActivity(kid) : {}
  return { kid, leftMs, awaits: label === '' ? awaits : `${awaits} (in progress: ${label})` }
}

/** Logs the wait, and sends the same line to the commands that wait for a reload or an upgrade. */
export function reportPredrain({ parent, reporter }: ServerLifecycle): void {
  const status = readPredrainStatus(parent)
  if (status === undefined) return
  const parts = [describePredrain(status)]
  if (status.awaits === AWAITS_TCP_CLIENT)
    parts.push('a SIGTERM listener can close long-lived connections in that drain')
  if (parent?.state.rollout !== undefined)
    parts.push('reload --force drains it now, while new clients wait')
  const message = parts.join('; ')
  reporter.logger.info({ event: 'kid.predraining', kid: status.kid }, message)
  reporter.emit('slowStart', { kid: undefined, message })
}
