/**
 * Detects and handles a kid's changes to a listener that all kids share. Checked once per second.
 */

import type { Meddled, Meddling } from '../events.js'
import { listenerOf } from '../scoreboard.js'
import type { Step } from '../step.js'
import { newAttempt } from './resting.js'

/*
 * Kids inherit the parent's own socket, so a change by one kid affects all. An accept() without an
 * order is invisible to the parent and needs no repair. The changes below are visible, and are
 * repaired.
 */

/**
 * A listener's state, with one number per property that a kid can change. A negative number means
 * that the system does not report it.
 */
export type ListenerLook = Readonly<Record<Meddling, number>>

/**
 * Lists the properties in which a listener differs from the expected state, in the order of
 * `found`.
 */
export function meddlingsWith(
  found: ListenerLook,
  wanted: ListenerLook,
  commanded: boolean,
): Meddling[] {
  return (Object.keys(found) as Meddling[]).filter((one) => {
    if (found[one] === wanted[one]) return false
    // A server that calls accept() itself may change the other settings: no other process accepts.
    if (!commanded) return one === 'shut'
    // A listener that is shut down has no backlog. The next listen() restores it.
    return one !== 'backlog' || found.backlog >= 0
  })
}

/** Handles a tampered listener after the attempt to repair it. */
export function onMeddled({ state, now, effects }: Step, meddled: Meddled): void {
  const listener = listenerOf(state, meddled.listener)
  if (!listener.open) return
  state.counters.meddled++
  effects.push({ type: 'meddled', ...meddled })
  if (meddled.code !== undefined || !meddled.done.includes('shut')) return
  // The listener was backing off because its backlog length was unreadable. Read it again in this
  // turn.
  listener.restUntil = now
  newAttempt(listener)
}
