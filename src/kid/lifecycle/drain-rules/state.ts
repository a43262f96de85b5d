/** What a drain remembers from one poll to the next, and the events that only update it. */

import { blocksClientsInDrain, extendDrainDeadline } from '../../../protocol/drain-deadline.js'
import type { KidSettings } from '../../../protocol/kid-settings.js'
import type { ConnectionFacts, PendingWorkScope } from './facts.js'
import type { PendingItem } from './pending-items.js'

const never = Number.POSITIVE_INFINITY

/** In the order in which a kid takes them. steps.ts has the rules of each. */
export const drainSteps = [
  'serving',
  'predrain',
  'finishRequests',
  'waitForPeers',
  'waitForWork',
  'stopUnit',
  'closeStreams',
  'finishLateWork',
  'closeApp',
  'signal',
  'waitForListener',
  'waitForConnections',
  'teardown',
  'finishLastWork',
  'exit',
] as const
export type DrainStep = (typeof drainSteps)[number]

/** Besides the current step, these may need to know the pending work. */
export type WorkPurpose = 'step' | 'rawConnections' | 'eventStreams'

/** The wait of one copy before its drain. Owned by predrain.ts. */
export interface Predrain {
  readonly startedAt: number
  /** What it has waited for this long is overdue. */
  readonly timeoutMs: number
  readonly scope: PendingWorkScope
  /** The connections that it still waits for, each with its `streams` at the start. */
  readonly connections: Map<ConnectionFacts, readonly object[] | undefined>
  work: readonly PendingItem[]
  workListedAt: number
  /** Whether later requests have work too, which could not be told from a job's next step. */
  hasLaterWork: boolean
  /** As of the last poll. */
  seemsHung: boolean
  /** The processes of a unit then go on serving, until all of them drain. */
  isOver: boolean
  /** The text of the last `awaits`. */
  notice: string
  nextNoticeAt: number
}

export type DrainState = ReturnType<typeof newDrainState>

/** All times are those of `performance.now()`. */
export function newDrainState(settings: KidSettings) {
  return {
    settings,
    step: 'serving' as DrainStep,
    predrain: undefined as Predrain | undefined,
    /** Whether the idle connections have had their `drainGrace` before the drain. */
    hasHadGrace: false,

    // Who waits for the exit.
    /** Whether the whole server is stopping. */
    isStopping: false,
    /** Whether no successor can start until this kid has exited. */
    isExitAwaited: false,
    /** Whether too many recycled kids wait for their work. */
    isExpedited: false,
    /** Whether a quick stop has overtaken the steps. */
    hasQuit: false,

    // The timeout.
    startedAt: never,
    /** When the parent kills the kid. */
    killDeadline: never,
    /** The deadline of the server's stop. */
    stopBy: never,
    /**
     * Set once the parent has sent a deadline, which from then on only the parent moves. Until then,
     * the kid computes the deadline from its own settings.
     */
    parentTimeoutMs: undefined as number | undefined,
    /** Whether the parent has moved its deadline forward, as in a stop or a memory shortage. */
    isShortened: false,

    // The clients.
    /** The time of the last response, or the start of the drain if that is later. */
    lastResponseAt: 0,
    /** When the kid last served a client, which may be long before the drain. */
    lastClientAt: -never,
    /** When a raw connection was last active, or has closed. */
    lastRawActivityAt: 0,
    /** Set when the last connections were cut: until when their handlers may clean up. */
    cleanupDeadline: undefined as number | undefined,
    /** From this time on, each poll closes some of the streams of an app that was signalled. */
    closeStreamsAt: never,

    /** What the previous poll has found. */
    previous: {
      hadConnections: false,
      hadRawConnections: false,
      hadHandlerConnections: false,
      hadWebSockets: false,
      wasNeededAsPrimary: false,
      wasBlockingClients: false,
    },
    /** Why the running poll measures the pending work. */
    workPurpose: 'step' as WorkPurpose,
    /** The pending work, when it was last measured. */
    work: [] as readonly PendingItem[],
    /** Whether that work may have a result for an event stream of a signalled app. */
    hasStreamWork: true,
    /** Since when each piece of work that may never end has been pending. Owned by outage.ts. */
    endlessWorkSince: new Map<unknown, number>(),

    // The current step.
    stepStartedAt: 0,
    /** Each step that has a limit of its own sets it. */
    stepDeadline: -never,
    /** Whether the user's code that the step has called has settled. */
    hasCallEnded: false,
    /** `lastClientAt` at the start of the step `waitForWork`. */
    lastClientBeforeWorkAt: -never,

    // What is left to log.
    /** How long pending work has delayed the signal. */
    signalDelayMs: 0,
    /** Whether the signal came before requests or their work had ended, and that is not logged yet. */
    isSignalEarly: false,
    /** Whether a handler's shutdown code runs before the work of its requests has ended. */
    isTeardownEarly: false,
  }
}

/** Whether the kid has come to this step, or is beyond it. */
export function hasReached(state: DrainState, step: DrainStep): boolean {
  return drainSteps.indexOf(state.step) >= drainSteps.indexOf(step)
}

/** Whether the SIGTERM listeners of this process have been called, and teardown has not begun. */
export function isInSignal(state: DrainState): boolean {
  return hasReached(state, 'signal') && !hasReached(state, 'teardown')
}

/** The option that limits the drain. */
export function timeoutOptionOf({ isStopping }: DrainState): 'stopTimeout' | 'leaveTimeout' {
  return isStopping ? 'stopTimeout' : 'leaveTimeout'
}

export function timeoutMsOf(state: DrainState): number {
  return state.parentTimeoutMs ?? state.settings[timeoutOptionOf(state)]
}

/** Whether somebody waits for the exit. */
export function isExitUrgent(state: DrainState): boolean {
  const { isStopping, isExitAwaited, isExpedited, settings } = state
  return isStopping || isExitAwaited || isExpedited || settings.reloadStep === 0
}

/** Whether nobody serves new clients until this kid has exited. */
export function isBlockingClients({ isStopping, isExitAwaited, settings }: DrainState): boolean {
  return !isStopping && (isExitAwaited ? settings.hasClients : blocksClientsInDrain(settings))
}

export function startTimeout(state: DrainState, now: number): void {
  state.startedAt = now
  state.lastResponseAt = now
  if (state.parentTimeoutMs === undefined)
    state.killDeadline = Math.min(state.killDeadline, now + timeoutMsOf(state))
}

/** The parent's deadline replaces the one that follows from the kid's own settings. */
export function applyParentDeadline(state: DrainState, deadline: number, timeoutMs: number): void {
  if (state.parentTimeoutMs !== undefined && deadline < state.killDeadline) state.isShortened = true
  state.killDeadline = deadline
  state.parentTimeoutMs = timeoutMs
}

/** The server stops, so `stopTimeout` applies from now on, also to a kid that already drains. */
export function applyStopTimeout(state: DrainState, now: number): void {
  state.isStopping = true
  if (state.parentTimeoutMs !== undefined) return
  state.stopBy = now + state.settings.stopTimeout
  state.killDeadline = Math.min(state.killDeadline, state.stopBy)
}

export function extendForQueue(state: DrainState, queueShrankAt: number): void {
  const { parentTimeoutMs, startedAt, killDeadline: deadline, stopBy, settings } = state
  if (parentTimeoutMs !== undefined) return
  const { leaveTimeout } = settings
  state.killDeadline = extendDrainDeadline({
    startedAt,
    deadline,
    queueShrankAt,
    leaveTimeout,
    stopBy,
  })
}

export function recordResponse(state: DrainState, now: number): void {
  state.lastClientAt = now
  state.lastResponseAt = now
}
