/** Checks whether a kid may say what it says. Uses the parent's own rules, with the orders of a trial instead of a round. */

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

/** The time of every event. Deadlines are not checked here. */
const now = 0

export class Judge {
  /** The scoreboard of a parent that has only this kid. */
  readonly state: State
  readonly #kid: Kid

  constructor(settings: CoreSettings) {
    this.state = newState(settings)
    this.#kid = addKid(this.#step())
  }

  /** How many connections the kid serves at once; 0 until it is up. */
  get slots(): number {
    return this.#kid.slots
  }

  /** How many connections the kid holds, by its own account. */
  get held(): number {
    return this.#kid.held + this.#kid.parked
  }

  /** How many of these are parked. */
  get parked(): number {
    return this.#kid.parked
  }

  /** Whether the kid has said that it leaves. */
  get saidLeaving(): boolean {
    return this.#kid.saidLeaving
  }

  /** Whether every slot is taken, and whether the kid takes standing orders then. */
  get isBusy(): boolean {
    return stateOf(this.#kid) === 'busy'
  }
  get takesStanding(): boolean {
    return this.#kid.takesStanding
  }

  /** The kid was given an order, `standing` or not. The trial chooses the order's number. */
  ordered(seq: number, listener: ListenerNumber, count: number, standing = false): void {
    this.state.numbers.nextSeq = seq
    giveOrder(this.#step(), this.#kid, listener, count, standing ? 'standing' : 'plain')
  }

  /** The kid was asked what its detached connections are doing. */
  asked(): void {
    this.#kid.reporting ??= { named: 0 }
  }

  /** Whether the kid answers pings, and whether it still has to answer one. */
  get takesPings(): boolean {
    return this.#kid.takesPings
  }
  get owesPong(): boolean {
    return this.#kid.ping !== undefined
  }

  /** The kid was sent a ping. */
  pinged(): void {
    ping(this.#step(), this.#kid)
  }

  /** The kid was told to leave. */
  toldToLeave(): void {
    tellToLeave(this.#step(), this.#kid)
  }

  /** The kid has sent a status. Returns why it must not, or undefined. */
  hear(status: Status): string | undefined {
    const wrong = onStatus(this.#step(), this.#kid, status)
    if (status.type === 'pong') this.#kid.ping = undefined
    return wrong
  }

  #step(): Step {
    return newStep(this.state, now)
  }
}
