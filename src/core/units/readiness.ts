/** Decides when a starting unit counts as up. */

import { type Kid, listensAt } from '../kids/kid-record.js'
import { minPortWaitMs } from '../listeners/program-listeners.js'
import type { State } from '../state.js'
import { canServe, countServingWorkers, leaderOf, liveWorkersOf } from './members.js'
import type { Unit } from './unit-record.js'

/** How long to wait for another `listen()` or fork when every worker listens. */
const quietMs = 100
/** The same wait if some workers do not listen. They may never listen, or be about to crash. */
const settleMs = 1_000
/** How long to wait for a missing port while no worker listens at all: they may just be slow. */
const slowWorkersMs = 30_000

/** When the unit counts as up if nothing else happens; Infinity if it still needs an event. */
export function unitUpTime(state: State, primary: Kid, unit: Unit): number {
  const { rules, listenedAt, loadedAt, saidReady } = unit
  const workers = liveWorkersOf(state, primary)
  // If the workers send 'ready' instead of the primary, wait for each of them.
  const isEachAwaited = rules.awaitsReady && !saidReady.includes(primary.number)
  const servingWorkers = workers.filter(
    (worker) =>
      canServe(worker) &&
      worker.readySlots > 0 &&
      (!isEachAwaited || saidReady.includes(worker.number)),
  )
  const hasReportedReady = primary.readySlots > 0 && (!rules.awaitsReady || saidReady.length > 0)
  const isListening = !rules.hasClients || [primary, ...workers].some(canServe)
  if (!hasReportedReady || !isListening) return Number.POSITIVE_INFINITY

  const oldKids = [...state.kids.values()].filter(
    (kid) => kid.stage === 'up' && leaderOf(state, kid) !== primary,
  )
  // In a trial the old kids are unknown, but the listeners that they serve are open.
  const lacksPort = state.listeners.some(
    ({ number, open }) =>
      open &&
      (oldKids.length > 0
        ? oldKids.some((kid) => listensAt(kid, number))
        : rules.isTrial || state.settings.programsListen) &&
      ![primary, ...servingWorkers].some((kid) => listensAt(kid, number)),
  )
  const oldWorkers = Math.max(rules.oldWorkers, countServingWorkers(state, oldKids))
  const isLoading = workers.some(({ readySlots }) => readySlots === 0)

  const areAllSlow = lacksPort && workers.length > 0 && !workers.some(canServe)
  const oldStartupMs = Math.max(0, ...oldKids.map((kid) => kid.unit?.startupMs ?? 0))
  const maxWaitMs = (areAllSlow ? slowWorkersMs : minPortWaitMs) + oldStartupMs
  // A release that drops a port or a worker must still be up within `readyTimeout`.
  const latestAt = listenedAt + Math.min(maxWaitMs, (primary.deadline - listenedAt) / 2)
  // If nobody else serves, a long wait for one port would hold up the clients of all the others.
  const awaitsPort = lacksPort && (oldKids.length > 0 || rules.isTrial || areAllSlow)
  if (awaitsPort || isLoading || servingWorkers.length < oldWorkers) return latestAt
  const waitMs = servingWorkers.length === workers.length && !lacksPort ? quietMs : settleMs
  return Math.min(latestAt, Math.max(listenedAt, loadedAt) + waitMs)
}
