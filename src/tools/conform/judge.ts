/**
 * Validates a kid's status lines with the real parent's state machine. The orders come from the
 * test case instead of from a round.
 */

import { ping } from '../../core/kids/hanging.js'
import type { Kid } from '../../core/kids/kid-record.js'
import { stateOf } from '../../core/kids/kid-states.js'
import { tellToLeave } from '../../core/kids/leaving.js'
import { addKid } from '../../core/kids/stages.js'
import type { ListenerNumber } from '../../core/numbers.js'
import { giveOrder } from '../../core/orders/orders.js'
import { newState, type State } from '../../core/scoreboard.js'
import type { CoreSettings } from '../../core/settings.js'
import { onStatus } from '../../core/statuses.js'
import { newStep, type Step } from '../../core/step.js'
import type { Status } from '../../protocol/statuses.js'

/** A constant clock, because timeouts are not checked here. */
const now = 0

export class Judge {
  /** The state of a parent that has only this kid. */
  readonly state: State
  readonly #kid: Kid

  constructor(settings: CoreSettings) {
    this.state = newState(settings)
    this.#kid = addKid(this.#step())
  }

  /** The number of connections that the kid can serve at once; 0 until it is up. */
  get slots(): number {
    return this.#kid.slots
  }

  /** The number of open connections, according to the kid's status lines. */
  get held(): number {
    return this.#kid.held + this.#kid.parked
  }

  /** The number of parked connections, which are included in `held`. */
  get parked(): number {
    return this.#kid.parked
  }

  /** Whether the kid has sent `leaving`. */
  get saidLeaving(): boolean {
    return this.#kid.saidLeaving
  }

  /** Whether all slots are taken. */
  get isBusy(): boolean {
    return stateOf(this.#kid) === 'busy'
  }
  get takesStanding(): boolean {
    return this.#kid.takesStanding
  }

  /** Records a normal or standing order. The test case chooses its sequence number. */
  ordered(seq: number, listener: ListenerNumber, count: number, standing = false): void {
    this.state.numbers.nextSeq = seq
    giveOrder(this.#step(), this.#kid, listener, count, standing ? 'standing' : 'plain')
  }

  /** Records that the kid was asked for a report on its detached connections. */
  asked(): void {
    this.#kid.reporting ??= { named: 0 }
  }

  /** Whether the kid has announced that it answers pings. */
  get takesPings(): boolean {
    return this.#kid.takesPings
  }
  get owesPong(): boolean {
    return this.#kid.ping !== undefined
  }

  pinged(): void {
    ping(this.#step(), this.#kid)
  }

  /** Records that the kid was sent `leave`. */
  toldToLeave(): void {
    tellToLeave(this.#step(), this.#kid)
  }

  /** Applies a status line. Returns a description of the protocol violation, if there is one. */
  hear(status: Status): string | undefined {
    const wrong = onStatus(this.#step(), this.#kid, status)
    if (status.type === 'pong') this.#kid.ping = undefined
    return wrong
  }

  #step(): Step {
    return newStep(this.state, now)
  }
}
