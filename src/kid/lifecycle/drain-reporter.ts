/** Logs what a drain waits for, and what its steps have left unfinished. */

import { pluralize } from '../../common/format.js'
import type { Kid } from '../runtime/handler/handler.js'
import type { KidStartupInfo } from '../runtime/loop/startup-info.js'
import type { DrainClock } from './drain-clock.js'
import type { ConnectionHolder, DrainingConnections } from './draining-connections.js'
import { canFinishInTime, isRequestWork, type PendingItem } from './unfinished-work.js'

type DrainStep = 'finish requests' | 'wait for work' | 'signal the app'

/** How often a kid that keeps new clients waiting logs what holds it. */
const blockingLogIntervalMs = 4_000
/** How long a kid waits for the response to a write before it logs that none may come. */
const unansweredLogDelayMs = 4_000
/** A shorter delay of the signal is not what has cost the listener its time. */
const minNotableDelayMs = 1_000

export interface LoggingKid extends ConnectionHolder {
  /** Reading its `log` loads pino, so do that only for a line. */
  readonly handle: Kid
  readonly startupInfo: KidStartupInfo
  readonly pendingWorkers: (() => PendingItem[]) | undefined
}

export class DrainReporter {
  hasCutRawConnections = false
  /** How long pending work has delayed the signal. */
  signalDelayMs = 0
  readonly #kid: LoggingKid
  readonly #clock: DrainClock
  /** The steps that a quick stop has overtaken have nothing to report. */
  readonly #hasQuit: () => boolean
  #blockingLoggedAt: number | undefined
  #hasLoggedUnansweredWrites = false

  constructor(kid: LoggingKid, clock: DrainClock, hasQuit: () => boolean) {
    this.#kid = kid
    this.#clock = clock
    this.#hasQuit = hasQuit
  }

  /** The parent finds these lines by their fields, for `preforkd stop` and `reload`. */
  logUnfinishedWork(drainStep: DrainStep, pending: PendingItem[], isWorkLimit = false): void {
    const known = pending.filter(isRequestWork)
    if (known.length === 0 || this.#hasQuit()) return
    const needsTime = known.some(
      (each) => !each.hasFixedLimit && (isWorkLimit || !each.mayBeOneWay),
    )
    const advice = needsTime ? this.#chooseAdvice(drainStep, isWorkLimit) : []
    if (known.some(({ mayBeOneWay }) => mayBeOneWay)) advice.push(this.#oneWayAdvice)
    const cut = known.reduce((sum, { count }) => sum + count, 0)
    const hint = advice.length === 0 ? '' : ` (${advice.join('; ')})`
    const details = `step "${drainStep}" is over${hint}; pending: ${listNames(known)}`
    if (drainStep === 'wait for work')
      this.#kid.handle.log.warn(
        { event: 'preforkd.shutdown.work_unfinished', cut, drainStep },
        `the ${this.#kid.runsApp ? 'app' : 'handler'} has unfinished background work: ${details}`,
      )
    else
      this.#kid.handle.log.warn(
        { event: 'preforkd.shutdown.timed_out', cut, drainStep },
        `the shutdown is out of time: ${details}`,
      )
  }

  /** The intervals, loops and child processes that would have kept plain `node` running. */
  logBackgroundWork(pending: PendingItem[]): void {
    if (pending.length === 0 || this.#hasQuit()) return
    const hint = pending.some(({ isDropped }) => isDropped)
      ? ' (to wait for long timers, set waitForWork to a duration)'
      : ''
    this.#kid.handle.log.info(
      { event: 'preforkd.shutdown.background_ended' },
      `background work ends with the kid: ${listNames(pending)}${hint}`,
    )
  }

  /** Names what holds a kid whose replacement cannot start beside it. */
  logBlockingIfDue(now: number, connections: DrainingConnections, work: PendingItem[]): void {
    const dueAt = (this.#blockingLoggedAt ?? this.#clock.startedAt) + blockingLogIntervalMs
    if (!this.#clock.isBlockingClients || now < dueAt) return
    this.#blockingLoggedAt = now
    const names = listNames([...connections.describeOpen(), ...work.filter(canFinishInTime)])
    this.#kid.handle.log.info(
      { event: 'preforkd.shutdown.clients_waiting' },
      `new clients wait until this kid has exited; it is held by: ${names || "the app's shutdown code"}`,
    )
  }

  /** Explains a long wait for the responses to writes, once. */
  logUnansweredWrites(work: PendingItem[]): void {
    const drainMs = performance.now() - this.#clock.startedAt
    const writes = work
      .filter(canFinishInTime)
      .filter(({ unansweredMs = 0 }) => Math.min(drainMs, unansweredMs) >= unansweredLogDelayMs)
    if (writes.length === 0 || this.#hasLoggedUnansweredWrites) return
    this.#hasLoggedUnansweredWrites = true
    this.#kid.handle.log.info(
      { event: 'preforkd.shutdown.awaiting_response' },
      `the drain still waits for ${listNames(writes)}; ${this.#oneWayAdvice}`,
    )
  }

  /** No warning, because such responses usually arrive. The kid cannot see whether they do. */
  logResponsesLeftToKernel(): void {
    const responses = this.#kid.connections.parking.takeLeftToKernelCount()
    if (responses === 0) return
    this.#kid.handle.log.info(
      { event: 'preforkd.shutdown.left_to_kernel', responses },
      `left to the kernel: ${pluralize(responses, 'finished response')} for slow clients; a client gets the rest unless it sends more data, or this container ends`,
    )
  }

  get #oneWayAdvice(): string {
    const hook = this.#kid.runsApp ? 'a SIGTERM listener' : 'teardown'
    return `a publish or a log line gets no response, so close such a connection in ${hook}`
  }

  #chooseAdvice(step: DrainStep, isWorkLimit: boolean): string[] {
    // One with a heartbeat would outlast any timeout.
    if (this.hasCutRawConnections) return ['close long-lived connections in a SIGTERM listener']
    if (isWorkLimit) return ['waitForWork gives more time']
    const option = this.#clock.timeoutOption
    // More time would make an outage longer, and gives raw connections none before the signal.
    const isRawLimit = step === 'finish requests' && !this.#clock.isPast('signalDeadline')
    const isOverridden = this.#clock.isShortened && option === 'leaveTimeout'
    const helps = !this.#clock.isBlockingClients && !isRawLimit && !isOverridden
    const advice = helps ? [`${option} gives more time`] : []
    if (step !== 'signal the app') return advice
    const seconds = Math.round(this.signalDelayMs / 1_000)
    if (this.signalDelayMs >= minNotableDelayMs)
      advice.push(`with waitForWork 'off' the signal would have come ${seconds} s sooner`)
    const { startupInfo, pendingWorkers } = this.#kid
    // The process group of a unit's primary is killed anyway.
    const killsChildren =
      startupInfo.settings.killChildren !== 'off' || pendingWorkers !== undefined
    if (!killsChildren && process.getActiveResourcesInfo().includes('ProcessWrap'))
      advice.push('child processes keep running unless you set killChildren')
    return advice
  }
}

function listNames(pending: readonly PendingItem[]): string {
  return [...new Set(pending.map(({ description }) => description))].join(', ')
}
