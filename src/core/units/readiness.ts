/** Decides when a starting unit counts as up. */

import { type Kid, servesListener } from '../kids/kid-record.js'
import { minPortWaitMs } from '../listeners/app-listeners.js'
import type { State } from '../state.js'
import { canServe, countServingWorkers, liveWorkersOf, primaryOrSelf } from './members.js'
import type { ClusterUnit } from './unit-record.js'

/** How long to wait for another `listen()` or fork when every worker listens. */
const allListeningWaitMs = 100
/** The same wait if some workers do not listen. They may never listen, or be about to crash. */
const someListeningWaitMs = 1_000
/** How long to wait for a missing port while no worker listens at all: they may just be slow. */
const slowWorkersTimeoutMs = 30_000

/** When the unit counts as up if nothing else happens; Infinity if it still needs an event. */
export function unitReadyTime(state: State, primary: Kid, unit: ClusterUnit): number {
  const { rules, listenedAt, loadedAt, readyKids } = unit
  const workers = liveWorkersOf(state, primary)
  // If the workers send 'ready' instead of the primary, wait for each of them.
  const isEachAwaited = rules.awaitsReadyMessage && !readyKids.includes(primary.number)
  const servingWorkers = workers.filter(
    (worker) =>
      canServe(worker) &&
      worker.readySlots > 0 &&
      (!isEachAwaited || readyKids.includes(worker.number)),
  )
  const hasReportedReady =
    primary.readySlots > 0 && (!rules.awaitsReadyMessage || readyKids.length > 0)
  const isListening = !rules.hasClients || [primary, ...workers].some(canServe)
  if (!hasReportedReady || !isListening) return Number.POSITIVE_INFINITY

  const oldKids = [...state.kids.values()].filter(
    (kid) => kid.stage === 'up' && primaryOrSelf(state, kid) !== primary,
  )
  const served = state.listeners.filter(({ number }) =>
    [primary, ...workers].some((kid) => servesListener(kid, number)),
  )
  const lacksRequiredPort = rules.requiredPorts?.some(
    ({ port, listeners }) =>
      !served.some(({ number, opened }) => listeners.includes(number) || opened?.port === port),
  )
  if (lacksRequiredPort && (oldKids.length > 0 || rules.isTrialRun)) return Number.POSITIVE_INFINITY
  // In a trial the old kids are unknown, but the listeners that they serve are open.
  const lacksPort = state.listeners.some(
    ({ number, open }) =>
      open &&
      (oldKids.length > 0
        ? oldKids.some((kid) => servesListener(kid, number))
        : rules.isTrialRun || state.settings.appsCallListen) &&
      ![primary, ...servingWorkers].some((kid) => servesListener(kid, number)),
  )
  const oldWorkers = Math.max(rules.oldParentWorkerCount, countServingWorkers(state, oldKids))
  const isLoading = workers.some(({ readySlots }) => readySlots === 0)

  const areAllSlow = lacksPort && workers.length > 0 && !workers.some(canServe)
  const oldStartupMs = Math.max(0, ...oldKids.map((kid) => kid.unit?.startupMs ?? 0))
  const maxWaitMs = (areAllSlow ? slowWorkersTimeoutMs : minPortWaitMs) + oldStartupMs
  // A release that drops a port or a worker must still be up within `readyTimeout`.
  const latestAt = listenedAt + Math.min(maxWaitMs, (primary.deadline - listenedAt) / 2)
  // If nobody else serves, a long wait for one port would hold up the clients of all the others.
  const awaitsPort = lacksPort && (oldKids.length > 0 || rules.isTrialRun || areAllSlow)
  if (awaitsPort || isLoading || servingWorkers.length < oldWorkers) return latestAt
  const waitMs =
    servingWorkers.length === workers.length && !lacksPort
      ? allListeningWaitMs
      : someListeningWaitMs
  return Math.min(latestAt, Math.max(listenedAt, loadedAt) + waitMs)
}
