/**
 * Shares event loop time fairly among a process's channels, so that messages do not starve its
 * other work.
 */

import { performance } from 'node:perf_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'

/** How long all channels together may deliver messages before they yield to other work. */
const mostAtOnce = 1

/** When the current time slice ends. */
let until = 0
/** Resolves when the last waiting channel gets its turn. Each channel gets a separate turn. */
let line: Promise<void> | undefined

/**
 * Whether a channel that has just received data may deliver it now, or must queue behind other
 * channels.
 */
export function mayBegin(): boolean {
  if (line !== undefined) return false
  const now = performance.now()
  if (now >= until) until = now + mostAtOnce
  return true
}

/** Whether the current time slice has time left. */
export function mayGoOn(): boolean {
  return performance.now() < until
}

/** Resolves when this channel may deliver again, after all channels that are already waiting. */
export async function ownTurn(): Promise<void> {
  const others = line
  const own = (async () => {
    await others
    await nextTurn()
    until = performance.now() + mostAtOnce
  })()
  line = own
  await own
  if (line === own) line = undefined
}
