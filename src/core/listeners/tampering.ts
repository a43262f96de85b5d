/**
 * Detects and handles a kid's changes to a listener that all kids share. Checked once per second.
 */

import type { ListenerTampering, TamperReport } from '../events.js'
import { getListener } from '../state.js'
import type { Step } from '../step.js'
import { beginAcceptAttempt } from './backoff.js'

/*
 * Kids inherit the parent's own socket, so a change by one kid affects all. An accept() without an
 * order is invisible to the parent and needs no repair. The changes below are visible, and are
 * repaired.
 */

/**
 * A listener's state, with one number per property that a kid can change. A negative number means
 * that the system does not report it.
 */
export type ListenerSnapshot = Readonly<Record<ListenerTampering, number>>

/**
 * Lists the properties in which a listener differs from the expected state, in the order of
 * `found`.
 */
export function detectTampering(
  found: ListenerSnapshot,
  expected: ListenerSnapshot,
  isCommanded: boolean,
): ListenerTampering[] {
  return (Object.keys(found) as ListenerTampering[]).filter((property) => {
    if (found[property] === expected[property]) return false
    // A server that calls accept() itself may change the other settings: no other process accepts.
    if (!isCommanded) return property === 'shut'
    // A listener that is shut down has no backlog. The next listen() restores it.
    return property !== 'backlog' || found.backlog >= 0
  })
}

/** Handles a tampered listener after the attempt to repair it. */
export function onListenerTampered({ state, now, effects }: Step, report: TamperReport): void {
  const listener = getListener(state, report.listener)
  if (!listener.open) return
  state.counters.meddled++
  effects.push({ type: 'listenerTampered', ...report })
  if (report.code !== undefined || !report.done.includes('shut')) return
  // The listener was backing off because its backlog length was unreadable. Read it again in this
  // turn.
  listener.backoffUntil = now
  beginAcceptAttempt(listener)
}
