/** Runs the rules of a drain in simulated time, against a model of a kid and its parent. */

import type {
  ConnectionFacts,
  DrainFacts,
  PendingWorkScope,
} from '../../../../../src/kid/lifecycle/drain-rules/facts.js'
import { isGivenUp } from '../../../../../src/kid/lifecycle/drain-rules/outage.js'
import {
  isRequestWork,
  type PendingItem,
} from '../../../../../src/kid/lifecycle/drain-rules/pending-items.js'
import {
  applyStopTimeout,
  hasReached,
  isExitUrgent,
  newDrainState,
} from '../../../../../src/kid/lifecycle/drain-rules/state.js'
import { stepDrain } from '../../../../../src/kid/lifecycle/drain-rules/state-machine.js'
import type { DrainAction, DrainEvent } from '../../../../../src/kid/lifecycle/drain-rules/types.js'
import type { KidSettings } from '../../../../../src/protocol/kid-settings.js'
import type { Cause, Serves } from '../../../../suites/drain/contract.js'
import { policiesWith } from '../../../../support/harness/policies.js'

export const timeoutMs = 30_000
const pollIntervalMs = 50
const quietAfterMs = 5_000

/** Times count from the reload or the stop. */
export interface ConnectionModel {
  readonly kind: 'request' | 'events' | 'raw' | 'keep-alive'
  /** A later one is accepted only if the kid still serves. */
  readonly opensAt?: number
  /** When the app ends it. Without this, it is endless. */
  readonly endsAt?: number
  /** Until then it has traffic. */
  readonly activeUntil?: number
  /** The client of a raw connection has sent last. */
  readonly hasClientSentLast?: boolean
  readonly isAbandoned?: boolean
}

export interface Scene {
  readonly connections?: readonly ConnectionModel[]
  /** The work that is pending at a time. */
  work?(now: number, scope: PendingWorkScope): PendingItem[]
  /** When all WebSockets have their output. */
  readonly caughtUpAt?: number
  readonly isFull?: boolean
  /** When the parent sends `leave`, if that is before the timeout. */
  readonly forcedAt?: number
}

export interface Outcome {
  /** When the kid stopped accepting, and when it exited. */
  readonly drainedAt: number
  readonly exitedAt: number
  /** The connections that the kid has closed, or has not accepted, by their index. */
  readonly closed: number[]
  readonly refused: number[]
  readonly warns: boolean
  readonly notices: string[]
}

/** The app's listener exits once its server has closed. */
export function simulateDrain(scene: Scene, serves: Serves, cause: Cause): Outcome {
  const runsApp = serves === 'listener' || serves === 'no listener'
  const state = newDrainState({
    policies: policiesWith(),
    waitForWork: 'on',
    hasClients: true,
    maxKids: 1,
    reloadStep: cause === 'single reload' ? 0 : 1,
    stopTimeout: timeoutMs,
    leaveTimeout: timeoutMs,
  } satisfies Partial<KidSettings> as unknown as KidSettings)
  const models = scene.connections ?? []
  const [closed, refused, notices] = [new Set<number>(), new Set<number>(), [] as string[]]
  const accepted = new Set(models.flatMap(({ opensAt = 0 }, index) => (opensAt > 0 ? [] : index)))
  let [now, drainedAt, exitedAt, warns, isSignalled] = [0, Infinity, Infinity, false, false]
  let poll: Extract<DrainAction, { type: 'poll' }> | undefined
  let pollStep = state.step

  const connections = models.map((model, index) => {
    const { kind, opensAt = 0, endsAt = Infinity, activeUntil = opensAt } = model
    const connection: ConnectionFacts = {
      get isOpen() {
        return accepted.has(index) && !closed.has(index) && now < endsAt
      },
      isRaw: runsApp && kind === 'raw',
      get isStream() {
        const drain = { state, facts, now, actions: [] }
        return (kind === 'events' && isExitUrgent(state)) || isGivenUp(drain, connection)
      },
      isEventResponse: kind === 'events',
      get isIdle() {
        const isAnswered = kind !== 'request' && kind !== 'keep-alive' && !model.hasClientSentLast
        return this.isStream || (isAnswered && this.isQuiet)
      },
      get isActive() {
        return kind !== 'keep-alive' && !this.isIdle
      },
      isInUse: kind !== 'keep-alive',
      get isAwaitedResponse() {
        return kind !== 'events' && this.isActive
      },
      get isQuiet() {
        return now >= activeUntil + quietAfterMs
      },
      isSessionStream: false,
      isAwaitingRequest: kind === 'keep-alive',
      idleSince: kind === 'keep-alive' ? opensAt : undefined,
      isAbandonedRead: model.isAbandoned === true,
      streams: undefined,
      acceptedAt: opensAt,
      get responseStallMs() {
        return kind === 'request' ? now - activeUntil : 0
      },
      get hasSeenNoWorkEnd() {
        return !models.some(({ endsAt = Infinity }) => endsAt > opensAt && endsAt <= now)
      },
    }
    return connection
  })
  const listOpen = () => connections.filter((each) => each.isOpen)
  const listWork = (scope: PendingWorkScope) => scene.work?.(now, scope) ?? []
  const facts: DrainFacts = {
    runsApp,
    isInClusterUnit: false,
    hasTeardown: serves === 'handler',
    hasAppToClose: false,
    signal: {
      hasListeners: serves === 'listener',
      hasOwnListeners: serves === 'listener',
      receivedAt: undefined,
      isDone: false,
    },
    listenerItems: [],
    get connectionCount() {
      return listOpen().length
    },
    detachedCount: 0,
    get connections() {
      return listOpen()
    },
    lastRawTrafficAt: -Infinity,
    get haveWebSocketsCaughtUp() {
      return now >= (scene.caughtUpAt ?? 0)
    },
    isFull: scene.isFull === true,
    queueShrankAt: -Infinity,
    tracksWork: true,
    peekWork: listWork,
  }

  const close = (test: (connection: ConnectionFacts) => boolean) => {
    for (const each of listOpen().filter(test)) closed.add(connections.indexOf(each))
  }
  const exit = () => {
    exitedAt = now
    dispatch({ type: 'exit' })
  }
  const start = () => {
    drainedAt = now
    dispatch({ type: 'start' })
  }
  const perform = (action: DrainAction) => {
    if (action.type === 'poll') [poll, pollStep] = [action, state.step]
    else if (action.type === 'startDrain') start()
    else if (action.type === 'sendStatus' && action.status.type === 'awaits')
      notices.push(action.status.text)
    else if (action.type === 'closeStreams' && action.streams !== 'none') {
      const sparesEvents = action.streams === 'endless but event responses'
      const isClosed = (each: ConnectionFacts) =>
        each.isEventResponse ? !sparesEvents && (isSignalled || each.isStream) : each.isStream
      const drain = { state, facts, now, actions: [] }
      warns ||= listOpen().some((each) => !each.isAbandonedRead && isGivenUp(drain, each))
      close(isClosed)
    } else if (action.type === 'closeQuiet' && action.areIncluded)
      close((each) => each.isRaw && each.isQuiet)
    else if (action.type === 'cutConnections') {
      warns ||= listOpen().length > 0
      close(() => true)
    } else if (action.type === 'callListeners') isSignalled = true
    else if (action.type === 'tearDown') dispatch({ type: 'callEnded', step: 'teardown' })
    else if (action.type === 'logUnfinished') warns ||= action.items.some(isRequestWork)
    else if (action.type === 'logLeftovers') warns ||= listWork(action.scope).some(isRequestWork)
    else if (action.type === 'exit') exit()
  }
  function dispatch(event: DrainEvent): void {
    for (const action of stepDrain(state, event, facts, now)) perform(action)
  }

  state.lastClientAt = 0
  if (cause === 'stop') applyStopTimeout(state, now)
  if (cause === 'single reload' && runsApp) dispatch({ type: 'predrain', timeoutMs })
  else start()
  while (exitedAt === Infinity && now < drainedAt + timeoutMs) {
    const [{ pauses = true, scope = undefined } = {}, step] = [poll, pollStep]
    if (pauses) now += pollIntervalMs
    for (const [index, { opensAt = 0 }] of models.entries()) {
      if (opensAt > now || accepted.has(index)) continue
      dispatch({ type: 'order' })
      ;(hasReached(state, 'finishRequests') ? refused : accepted).add(index)
    }
    if (drainedAt === Infinity && now >= (scene.forcedAt ?? timeoutMs)) start()
    // The parent sends `unpark` after 1 s.
    if (state.hasHadGrace || now >= drainedAt + 1_000) close((each) => each.isAwaitingRequest)
    if (isSignalled && listOpen().length === 0) exit()
    else dispatch({ type: 'polled', step, work: scope && listWork(scope) })
  }
  return { drainedAt, exitedAt, closed: [...closed], refused: [...refused], warns, notices }
}

/** Work such as I/O or a child process, which is awaited whenever it ends. */
export function workUntil(endsAt: number, item: Partial<PendingItem> = {}): Scene['work'] & {} {
  return (now) => (now < endsAt ? [{ description: 'a job', count: 1, ...item }] : [])
}

/** Timers that each set the next one. */
export function timerChain(delayMs: number, endsAt: number): Scene['work'] & {} {
  return (now, { timersDeadline }) => {
    const dueAt = (Math.floor(now / delayMs) + 1) * delayMs
    const isDueAfterDeadline = dueAt > timersDeadline
    return now < endsAt ? [{ description: 'a timer', count: 1, isDueAfterDeadline }] : []
  }
}
