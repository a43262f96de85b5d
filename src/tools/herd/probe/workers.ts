/** Decides which of a server's processes are workers, and not parents or helper processes. Pure. */

import type { Observations, ObservedProcess } from './observe.js'
import { estimateCost, estimateMeanWakeups, type Probe } from './wakeups.js'

/** A process with this many wakeups per connection wakes for most connections. */
const minRegularWakeups = 0.5

/** Selects the workers. A parent may be one too, as by default in uWSGI. */
export function selectWorkers({
  processes,
  probes,
  bursts,
}: Pick<Observations, 'processes' | 'probes' | 'bursts'>): ObservedProcess[] {
  const holders = bursts.flat()
  const serving = processes.filter(({ pid }) => holders.includes(pid))
  const children = processes.filter(({ role }) => role === 'child')
  if (children.length > 0) {
    // Of a server that closes at once, a few connections are seen by chance. They rule out no child.
    if (holders.length < processes.length) return children
    // A child that had none is a helper, or belongs to another app of a process manager.
    const servingChildren = children.filter((child) => serving.includes(child))
    if (servingChildren.length > 0) return servingChildren
  }
  const known = serving.length > 0 ? serving : guessWorkers(processes, probes)
  const listenerHolders = processes.filter(({ role }) => role !== 'child')
  return addLookalikes(known, listenerHolders, probes)
}

/**
 * Not every worker gets a connection during the test. But it sleeps in the same system call as one
 * that did, unlike most helper processes that have only inherited the listener.
 */
function addLookalikes(
  known: readonly ObservedProcess[],
  processes: readonly ObservedProcess[],
  probes: readonly Probe[],
): ObservedProcess[] {
  const wakesRegularly = ({ pid }: ObservedProcess) =>
    estimateCost(probes, [pid], 'wakeups') >= minRegularWakeups
  const isRelated = (each: ObservedProcess) =>
    known.some(({ parentPid }) => parentPid === each.parentPid) ||
    (each.role === 'acceptor' && wakesRegularly(each))
  const sleepsAlike = ({ waiters }: ObservedProcess) =>
    known.some((worker) => worker.waiters.channel === waiters.channel)
  const waitsAndWakes = (each: ObservedProcess) => each.waiters.count > 0 && wakesRegularly(each)
  const candidates = processes.filter(
    (each) =>
      known.includes(each) || (isRelated(each) && (sleepsAlike(each) || waitsAndWakes(each))),
  )
  // If the listener wakes every worker, then a process that sleeps on is not waiting for it.
  const wakesAll = known.every(wakesRegularly) && candidates.filter(waitsAndWakes).length > 1
  return wakesAll ? candidates.filter(wakesRegularly) : candidates
}

/** For a server that closes its connections too soon to be seen with one. */
function guessWorkers(
  processes: readonly ObservedProcess[],
  probes: readonly Probe[],
): ObservedProcess[] {
  const active = processes.filter(
    ({ pid }) => estimateMeanWakeups(probes, pid) >= minRegularWakeups / processes.length,
  )
  if (active.length === 0) return processes.filter(({ role }) => role === 'acceptor')
  // A parent that dispatches the connections is active too.
  return active.filter(({ pid }) => !active.some(({ parentPid }) => parentPid === pid))
}
