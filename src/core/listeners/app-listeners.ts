/** Tracks listeners that apps open and close themselves with listen() and close(). */

import type { Event } from '../events.js'
import type { ListenerNumber } from '../id-types.js'
import { type Kid, servesListener } from '../kids/kid-record.js'
import { getKidState, isExiting } from '../kids/kid-states.js'
import { findKidForMovedClients } from '../rollout/moved-clients.js'
import { getKid, getListener, hasClosedListeners, type State } from '../state.js'
import type { ListenerView } from '../state-view.js'
import { isDueOrScheduleTurn, poolSnapshot, type Step } from '../step.js'
import { isClusterWorker, primaryOrSelf } from '../units/members.js'
import { unwatchListener } from './backoff.js'
import { type ListenerState, newListenerState } from './listener-record.js'

/** Handles a listener that an app has opened or reopened. */
export function onListenerOpened(
  { state, effects, now }: Step,
  event: Extract<Event, { type: 'opened' }>,
): void {
  const { listener, depthKnown, port } = event
  const { accepted, dequeuedCount } = state.listeners[listener] ?? { accepted: 0, dequeuedCount: 0 }
  // Start from a fresh record, and carry over only the counts.
  state.listeners[listener] = {
    ...newListenerState(listener, depthKnown),
    accepted,
    dequeuedCount,
    opened: { at: now, port },
  }
  if (!hasClosedListeners(state)) return
  // A stop began while the listener was being opened.
  state.listeners[listener].open = false
  effects.push({ type: 'closeListener', listener, handedOver: false })
}

/** How long an app may take to exit after `server.close()`, or to open one more port. */
const closeGraceMs = 1_000
/** A port that is closed this soon after it was opened has only been probed. */
const maxProbeMs = 1_000
/** How much longer than its predecessor an app may take to open a port. */
export const minPortWaitMs = 10_000
/** A port that was opened later than this is not treated as part of the startup. */
const maxListenDelayMs = 60_000

/** Handles a kid's app that starts or stops serving a listener. */
export function onListeningChanged(
  step: Step,
  event: Extract<Event, { type: 'listeningChanged' }>,
): void {
  const { state, now } = step
  const kid = getKid(state, event.kid)
  const listener = getListener(state, event.listener)
  const unit = primaryOrSelf(state, kid)?.unit
  if (event.on) {
    kid.servedListeners?.add(listener.number)
    listener.closedBy = undefined
    listener.listenedAt = now
    if (listener.opened !== undefined) listener.opened.by ??= kid.number
    if (unit?.hasStarted === false) unit.listenedAt = now
    if (kid.stage === 'up') listener.listenDelayMs = now - kid.upAt
    return
  }
  const hadListened = kid.servedListeners?.delete(listener.number)
  // An exiting app closes its servers, but other kids will keep serving the listener.
  if (isExiting(kid) || state.phase !== 'running' || !state.settings.appsCallListen) return
  const outcome = hadListened ? classifyClose(step, kid, listener) : 'close'
  if (unit !== undefined && isClusterWorker(kid)) unit.vacatedAt = now
  else if (outcome !== 'keep') listener.closedBy = { kid: kid.number, at: now }
  const isServed = [...state.kids.values()].some((each) => servesListener(each, listener.number))
  if (!isServed && (outcome === 'free' || event.atOnce)) shutDownListener(step, listener)
}

/**
 * Decides whether a closed server was a probe, and what follows if no other kid serves its port.
 * - `free` the port at once, because the app may pass it to a child process.
 * - `keep` it for as long as if the app had not listened yet, because it may have clients.
 * - `close` it after `closeGraceMs`: this was no probe.
 */
function classifyClose(
  { state, now }: Step,
  kid: Kid,
  listener: ListenerState,
): 'free' | 'keep' | 'close' {
  const { opened, listenedAt, listenDelayMs } = listener
  const isStarting = kid.stage === 'pending'
  if (opened === undefined) {
    // A metrics port may bring the kid up before the app probes its inherited port.
    const isLateProbe = now - listenedAt < maxProbeMs && listenDelayMs <= maxListenDelayMs
    return isStarting || isLateProbe ? 'keep' : 'close'
  }
  const isRecent = now - opened.at < maxProbeMs
  // A port that is older than the kid comes from its predecessor, and may have clients.
  const isNew = (isRecent && opened.at > kid.spawnedAt) || opened.by === kid.number
  if (isStarting) return isNew || !state.pool.hasEverBeenUp ? 'free' : 'keep'
  // The clients of a kid's only port wait for its replacement. A port may have several listeners.
  const hasOtherPort = [...(kid.servedListeners ?? [])].some(
    (other) => opened.port === undefined || getListener(state, other).opened?.port !== opened.port,
  )
  return isRecent && isNew && (hasOtherPort || kid.unit !== undefined) ? 'free' : 'close'
}

/** Handles an app that needs this listener's port for another address. */
export function onListenerVacated(
  step: Step,
  event: Extract<Event, { type: 'listenerVacated' }>,
): void {
  shutDownListener(step, getListener(step.state, event.listener))
}

/** How long a new kid may take to listen on a port that its predecessors have served. */
export function portWaitMs({ listenDelayMs }: ListenerView): number {
  return listenDelayMs > maxListenDelayMs ? closeGraceMs : minPortWaitMs + listenDelayMs
}

/**
 * Shuts listeners that no app serves or is expected to serve, so that clients are refused.
 * Until then, clients wait in the backlog.
 */
export function shutDownUnservedListeners(step: Step): void {
  // The other parent holds the same sockets, and may yet serve them.
  if (step.state.isUpgrading) return
  for (const listener of step.state.listeners) {
    if (!listener.open || isListenerServed(step.state, listener.number)) continue
    const kids = [...step.state.kids.values()].filter((kid) => !isExiting(kid))
    const shutAt = listenerShutdownTime(kids, listener)
    if (isDueOrScheduleTurn(step, shutAt)) shutDownListener(step, listener)
  }
}

/** Runs in every turn, and nearly always ends at the first kid. */
function isListenerServed({ kids }: State, listener: ListenerNumber): boolean {
  for (const kid of kids.values()) if (!isExiting(kid) && servesListener(kid, listener)) return true
  return false
}

/** When to shut a listener that none of these kids serves. */
function listenerShutdownTime(kids: readonly Kid[], listener: ListenerState): number {
  const { closedBy } = listener
  const closingKid = kids.find(({ number }) => number === closedBy?.kid)
  if (closedBy !== undefined && closingKid?.stage === 'up') {
    // An app that has closed all its servers is about to exit or to be replaced.
    const keepsRunning = closingKid.unit !== undefined || closingKid.servedListeners?.size !== 0
    return keepsRunning ? closedBy.at + closeGraceMs : Number.POSITIVE_INFINITY
  }
  if (kids.length === 0 || kids.some(({ stage }) => stage === 'pending')) {
    return Number.POSITIVE_INFINITY
  }
  const upAt = kids.map((kid) => kid.upAt)
  // A primary may fork a replacement for the worker that has served there.
  const vacatedAt = kids.map(({ unit }) => unit?.vacatedAt ?? Number.NEGATIVE_INFINITY)
  const since = Math.max(Math.min(...upAt), ...vacatedAt)
  return Math.max(Math.max(...upAt) + closeGraceMs, since + portWaitMs(listener))
}

function shutDownListener(step: Step, listener: ListenerState): void {
  const { number, open } = listener
  if (!open) return
  listener.open = false
  unwatchListener(step, listener)
  step.effects.push(
    { type: 'shutListener', listener: number },
    { type: 'unserved', listener: number },
  )
}

/** Whether any kid is available for an order on this listener. */
export function hasAvailableKid(step: Step, listener: ListenerNumber): boolean {
  const { idleCount, overcommittableCount } = poolSnapshot(step)
  if (idleCount + overcommittableCount === 0) return false
  const onlyKid = findKidForMovedClients(step)
  if (onlyKid !== undefined) return getKidState(onlyKid) === 'idle'
  if (!step.state.settings.appsCallListen && !step.state.hasUnits) return true
  return [...step.state.kids.values()].some((kid) => {
    const state = getKidState(kid)
    return (
      (state === 'idle' || (state === 'busy' && kid.canOvercommit)) && servesListener(kid, listener)
    )
  })
}
