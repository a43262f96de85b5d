/** Logs what a drain waits for, and what its steps have left unfinished. */

import { pluralize } from '../../common/format.js'
import { maxDrainCutLength } from '../../protocol/notifications.js'
import { isPast } from './drain-rules/deadlines.js'
import type { DrainFacts } from './drain-rules/facts.js'
import { canFinishInTime, isRequestWork, type PendingItem } from './drain-rules/pending-items.js'
import { type DrainState, isBlockingClients, timeoutOptionOf } from './drain-rules/state.js'
import type { LoggedStep } from './drain-rules/types.js'
import type { DrainableKid } from './drainable-kid.js'
import type { DrainingConnections } from './draining-connections.js'

/** How often a kid that keeps new clients waiting logs what holds it. */
const blockingLogIntervalMs = 4_000
/** How long a kid waits for the response to a write before it logs that none may come. */
const unansweredLogDelayMs = 4_000
/** A shorter delay of the signal is not what has cost the listener its time. */
const minNotableDelayMs = 1_000

/** Reading `kid.handle.log` loads pino, so each method does that only for a line. */
export class DrainReporter {
  hasCutRawConnections = false
  readonly #kid: DrainableKid
  readonly #state: DrainState
  readonly #facts: DrainFacts
  #blockingLoggedAt: number | undefined
  #hasLoggedUnansweredWrites = false

  constructor(kid: DrainableKid, state: DrainState, facts: DrainFacts) {
    this.#kid = kid
    this.#state = state
    this.#facts = facts
  }

  /** Also sends the text to the parent, for `preforkd stop` and `reload`. */
  logUnfinishedWork(
    drainStep: LoggedStep,
    pending: readonly PendingItem[],
    isWorkLimit = false,
  ): void {
    const known = pending.filter(isRequestWork)
    if (known.length === 0 || this.#state.hasQuit) return
    const needsTime = known.some(
      (each) => !each.hasFixedLimit && (isWorkLimit || !each.mayBeOneWay),
    )
    const advice = needsTime ? this.#chooseAdvice(drainStep, isWorkLimit) : []
    if (known.some(({ mayBeOneWay }) => mayBeOneWay)) advice.push(this.#oneWayAdvice)
    const cut = known.reduce((sum, { count }) => sum + count, 0)
    const hint = advice.length === 0 ? '' : ` (${advice.join('; ')})`
    const details = `step "${drainStep}" is over${hint}; pending: ${listNames(known)}`
    const isWork = drainStep === 'wait for work'
    const event = isWork ? 'preforkd.shutdown.work_unfinished' : 'preforkd.shutdown.timed_out'
    const message = isWork
      ? `the ${this.#kid.runsApp ? 'app' : 'handler'} has unfinished background work: ${details}`
      : `the shutdown is out of time: ${details}`
    this.#kid.notifications.send({ type: 'drainCut', message: message.slice(0, maxDrainCutLength) })
    this.#kid.handle.log.warn({ event, cut, drainStep }, message)
  }

  /** The intervals, loops and child processes that would have kept plain `node` running. */
  logBackgroundWork(pending: readonly PendingItem[]): void {
    if (pending.length === 0 || this.#state.hasQuit) return
    const hint = pending.some(({ isDropped }) => isDropped)
      ? ' (to wait for long timers, set waitForWork to a duration)'
      : ''
    this.#kid.handle.log.info(
      { event: 'preforkd.shutdown.background_ended' },
      `background work ends with the kid: ${listNames(pending)}${hint}`,
    )
  }

  /** Call it at each poll. */
  logLongWaits(connections: DrainingConnections): void {
    this.#logUnansweredWrites()
    this.#logBlockingIfDue(connections)
  }

  /** Names what holds a kid whose replacement cannot start beside it. */
  #logBlockingIfDue(connections: DrainingConnections): void {
    const now = performance.now()
    const { work } = this.#state
    const dueAt = (this.#blockingLoggedAt ?? this.#state.startedAt) + blockingLogIntervalMs
    if (!isBlockingClients(this.#state) || now < dueAt) return
    this.#blockingLoggedAt = now
    const names = listNames([...connections.describeOpen(), ...work.filter(canFinishInTime)])
    this.#kid.handle.log.info(
      { event: 'preforkd.shutdown.clients_waiting' },
      `new clients wait until this kid has exited; it is held by: ${names || "the app's shutdown code"}`,
    )
  }

  /** Explains a long wait for the responses to writes, once. */
  #logUnansweredWrites(): void {
    const drainMs = performance.now() - this.#state.startedAt
    const writes = this.#state.work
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

  #chooseAdvice(step: LoggedStep, isWorkLimit: boolean): string[] {
    // One with a heartbeat would outlast any timeout.
    if (this.hasCutRawConnections) return ['close long-lived connections in a SIGTERM listener']
    if (isWorkLimit) return ['waitForWork gives more time']
    const option = timeoutOptionOf(this.#state)
    // More time would make an outage longer, and gives raw connections none before the signal.
    const drain = { state: this.#state, facts: this.#facts, now: performance.now() }
    const isRawLimit = step === 'finish requests' && !isPast(drain, 'signal')
    const isOverridden = this.#state.isShortened && option === 'leaveTimeout'
    const helps = !isBlockingClients(this.#state) && !isRawLimit && !isOverridden
    const advice = helps ? [`${option} gives more time`] : []
    if (step !== 'signal the app') return advice
    const seconds = Math.round(this.#state.signalDelayMs / 1_000)
    if (this.#state.signalDelayMs >= minNotableDelayMs)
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
