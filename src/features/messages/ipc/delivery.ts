/**
 * Shares event loop time fairly among a process's channels, so that messages do not starve its
 * other work.
 */

import { performance } from 'node:perf_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'

/** How long all channels together may deliver messages before they yield to other work. */
const timeSliceMs = 1

/** When the current time slice ends. */
let sliceEndsAt = 0
/** Resolves when the last waiting channel gets its turn. Each channel gets a separate turn. */
let queueTail: Promise<void> | undefined

/**
 * Whether a channel that has just received data may deliver it now, or must queue behind other
 * channels.
 */
export function mayStartDelivery(): boolean {
  if (queueTail !== undefined) return false
  const now = performance.now()
  if (now >= sliceEndsAt) sliceEndsAt = now + timeSliceMs
  return true
}

/** Whether the current time slice has time left. */
export function mayContinueDelivery(): boolean {
  return performance.now() < sliceEndsAt
}

/** Resolves when this channel may deliver again, after all channels that are already waiting. */
export async function waitForDeliveryTurn(): Promise<void> {
  const previous = queueTail
  const turn = (async () => {
    await previous
    await nextTurn()
    sliceEndsAt = performance.now() + timeSliceMs
  })()
  queueTail = turn
  await turn
  if (queueTail === turn) queueTail = undefined
}
