/** Decides whether the observations of `herd test` show a herd. Pure. */

import type { Observations, ObservedProcess } from './observe.js'
import { listRivalThreads } from './waiters.js'
import {
  type Estimate,
  estimateCost,
  estimateWorkersWoken,
  measureAwakeShare,
  measureIdleRate,
  minProbes,
  type Probe,
} from './wakeups.js'

/** The processes or the threads that compete for a connection. */
export interface Rivals {
  readonly kind: 'workers' | 'threads'
  readonly ids: readonly number[]
  readonly probes: readonly Probe[]
  readonly woken: Estimate
  /** From this many woken, they are a herd. */
  readonly threshold: number
}

/** The answer of the test. */
export interface Verdict {
  readonly isHerd: boolean | null
  readonly verdict: string
  /** What to try, if the test cannot tell. */
  readonly nextStep?: string
}

/**
 * A herd wakes this share of the other workers, or at least `minHerdBystanders` of them. An accept
 * mutex wakes one, its next owner.
 */
const minHerdShare = 0.7
const minHerdBystanders = 3
/** Fewer rivals may all wake for a good reason: to pass on a lock, or the connection. */
const minClearHerd = 4
/** Threads are the rivals if this many more of them wake than processes. A handoff adds one. */
const minExtraThreads = 1.5
/**
 * A worker that is awake cannot be woken, so beyond these limits a herd could go unnoticed. With
 * 10 ms timers on an overloaded machine, a herd of 8 measured as 3.5.
 */
const maxIdleWakeupsPerSecond = 300
const maxAwakeShare = 0.15
/** New processes are not observed, so replacing more than this share could hide a herd. */
const maxChangedShare = 0.25
/** Below this many wakeups per connection, the processes that we found are not doing the work. */
const minWakeups = 0.5

const tryIdle = 'Try again on an idle machine, with no other clients.'
const tryWatch = 'Try `preforkd herd watch PID` under real traffic.'
const tryMore = (kind: string) => `Try again with ${minClearHerd} or more ${kind}.`

/** Compares the worker processes with each other. */
export function compareWorkers(
  { probes }: Observations,
  workers: readonly ObservedProcess[],
): Rivals {
  const ids = workers.map(({ pid }) => pid)
  const woken = estimateWorkersWoken(probes, ids)
  return { kind: 'workers', ids, probes, woken, threshold: herdThreshold(ids.length) }
}

/** Compares their threads. Undefined if that adds nothing to `workersWoken`. */
export function compareThreads(
  { threadProbes: probes }: Observations,
  workers: readonly ObservedProcess[],
  workersWoken: Estimate,
): Rivals | undefined {
  const ids = workers.flatMap(({ waiters }) => listRivalThreads(waiters))
  if (ids.length === 0) return undefined
  const woken = estimateWorkersWoken(probes, ids)
  if (workers.length > 1 && woken.value - workersWoken.value < minExtraThreads) return undefined
  // With SO_REUSEPORT, each process may have a herd of its own.
  const threshold = herdThreshold(Math.max(...workers.map(({ waiters }) => waiters.count)))
  return { kind: 'threads', ids, probes, woken, threshold }
}

/** Gives a verdict only if the whole confidence interval is on one side of the threshold. */
export function decideVerdict(
  observed: Observations,
  workers: readonly ObservedProcess[],
  rivals: Rivals,
): Verdict {
  const { outcomes, otherConnections, changedProcesses, bursts } = observed
  const { kind, ids, probes, woken, threshold } = rivals
  if (ids.length === 1) {
    const detail = workers[0]?.waiters.count === 1 ? ' with one waiting thread' : ''
    return cannotTell(
      `the server has a single worker process${detail}, and a herd takes at least two`,
      tryMore('workers'),
    )
  }
  if (probes.length < minProbes) return explainFewProbes(observed)
  if (woken.low >= threshold) {
    // An app that calls itself makes its connections just when we do, so they are not subtracted.
    return woken.low - otherConnections.opened / outcomes.length >= threshold
      ? confirmHerd(workers, rivals)
      : cannotTell(`many ${kind} woke, but other clients' traffic could explain that`, tryIdle)
  }
  if (changedProcesses > maxChangedShare * workers.length)
    return cannotTell(
      'too many workers started or exited during the test',
      'Try again with a fixed number of workers, and no limit on their requests.',
    )
  if (woken.high >= threshold)
    return cannotTell(
      `a connection wakes between ${woken.low.toFixed(1)} and ${woken.high.toFixed(1)} of ${ids.length} ${kind}`,
      `Try again with more ${kind}, or on an idle machine.`,
    )
  if (
    measureIdleRate(probes, ids) > maxIdleWakeupsPerSecond * ids.length ||
    measureAwakeShare(probes, ids) > maxAwakeShare
  )
    return cannotTell(
      `timers or other clients keep the ${kind} so busy that a herd could go unnoticed`,
      'Try again with no other clients, and an app without fast timers.',
    )
  const wereSeenServing = workers.some(({ pid }) => bursts.flat().includes(pid))
  if (!wereSeenServing && estimateCost(probes, ids, 'wakeups') < minWakeups)
    return cannotTell(`the connections caused no measurable wakeups in the ${kind}`, tryWatch)
  return { isHerd: false, verdict: `No herd: ${describeWakeups(rivals)}.` }
}

/** Most rivals wake. If they are few, that alone does not make them a herd. */
function confirmHerd(workers: readonly ObservedProcess[], rivals: Rivals): Verdict {
  const finding = describeWakeups(rivals)
  const herd = { isHerd: true, verdict: `Thundering herd: ${finding}.` }
  if (rivals.woken.low >= herdThreshold(minClearHerd)) return herd
  if (rivals.kind === 'threads')
    return cannotTell(`${finding}, but one may be passing it to another`, tryMore('threads'))
  const waiterCounts = workers.map(({ waiters }) => waiters.count)
  if (waiterCounts.every((count) => count > 0 && count === waiterCounts[0])) return herd
  if (waiterCounts.filter((count) => count > 0).length === 1)
    return { isHerd: false, verdict: `No herd: ${finding}, but only one waits on the listener.` }
  return cannotTell(`${finding}, as it would with an accept lock`, tryMore('workers'))
}

function explainFewProbes({ outcomes, probes }: Observations): Verdict {
  if (outcomes.some(({ isFailed }) => isFailed))
    return cannotTell('the server stopped replying', 'Check its log, and any rate limit.')
  if (outcomes.length > probes.length)
    return cannotTell(
      'the server or the machine is so busy that the workers do not go to sleep',
      tryIdle,
    )
  return cannotTell(
    `the server or the machine is too slow to measure ${minProbes} connections in time`,
    'Try a faster URL, or only the port.',
  )
}

function herdThreshold(rivalCount: number): number {
  return 1 + Math.min(minHerdBystanders, minHerdShare * (rivalCount - 1))
}

function describeWakeups({ woken, ids, kind }: Rivals): string {
  return `a connection wakes ${woken.value.toFixed(1)} of ${ids.length} ${kind}`
}

function cannotTell(reason: string, nextStep: string): Verdict {
  return { isHerd: null, verdict: `Cannot tell: ${reason}.`, nextStep }
}
