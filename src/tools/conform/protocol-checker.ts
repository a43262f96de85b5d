/**
 * Validates a kid's status lines with the real parent's state machine. The orders come from the
 * test case instead of from a round.
 */

import type { ListenerNumber } from '../../core/id-types.js'
import { pingKid } from '../../core/kids/blocked-kids.js'
import type { Kid } from '../../core/kids/kid-record.js'
import { addKid } from '../../core/kids/stages.js'
import { drainKid } from '../../core/kids/termination.js'
import { sendAcceptOrder } from '../../core/orders/orders.js'
import type { CoreSettings } from '../../core/settings.js'
import { newState, type State } from '../../core/state.js'
import { onStatus } from '../../core/statuses.js'
import { newStep, type Step } from '../../core/step.js'
import type { Status } from '../../protocol/statuses.js'

/** A constant clock, because timeouts are not checked here. */
const fixedNowMs = 0

export class ProtocolChecker {
  /** The state of a parent that has only this kid. */
  readonly state: State
  /** What that parent knows about the kid, from its status lines. */
  readonly kid: Kid

  constructor(settings: CoreSettings) {
    this.state = newState(settings)
    this.kid = addKid(this.#createStep())
  }

  /** Records a normal or standing order. The test case chooses its sequence number. */
  recordOrder(seq: number, listener: ListenerNumber, count: number, standing = false): void {
    this.state.numbers.nextSeq = seq
    sendAcceptOrder(this.#createStep(), this.kid, listener, count, standing ? 'standing' : 'plain')
  }

  /** Records that the kid was asked for a report on its detached connections. */
  recordReportRequest(): void {
    this.kid.reportInProgress ??= { listedCount: 0 }
  }

  recordPing(): void {
    pingKid(this.#createStep(), this.kid)
  }

  /** Records that the kid was sent `leave`. */
  recordLeave(): void {
    drainKid(this.#createStep(), this.kid)
  }

  /** Applies a status line. Returns a description of the protocol violation, if there is one. */
  checkStatus(status: Status): string | undefined {
    const violation = onStatus(this.#createStep(), this.kid, status)
    if (status.type === 'pong') this.kid.ping = undefined
    return violation
  }

  #createStep(): Step {
    return newStep(this.state, fixedNowMs)
  }
}
