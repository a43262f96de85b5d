/**
 * Sends each draining kid the time at which the parent will kill it. The kid's own settings may be
 * older than the parent's, and a blocked kid reads `leave` late, so it cannot know that by itself.
 */

import type { KidNumber } from '../../core/id-types.js'
import { hasBeenUp } from '../../core/kids/ending.js'
import type { State } from '../../core/state.js'
import type { DeadlineCommand } from '../../protocol/commands.js'
import { monotonicOffsetMs } from '../../system/event-loop.js'

/** A shrinking queue postpones the deadline with each request, which is not worth a line each. */
const minPostponementMs = 100

export class DrainDeadlineSender {
  /** Set in a stop. Until then, also after a handover, kids drain within `leaveTimeout`. */
  isStopping = false
  readonly #state: State
  readonly #send: (command: DeadlineCommand, kid: KidNumber) => void
  /** The draining kids, each with the last command that it was sent. */
  readonly #lastSent = new Map<KidNumber, DeadlineCommand | undefined>()

  constructor(state: State, send: (command: DeadlineCommand, kid: KidNumber) => void) {
    this.#state = state
    this.#send = send
  }

  /** Adds a kid that begins to drain. */
  addKid(number: KidNumber): void {
    if (!this.#lastSent.has(number)) this.#lastSent.set(number, undefined)
  }

  /** Sends the deadlines that are new or have moved. */
  sendChanges(): void {
    if (this.#lastSent.size > 0) for (const number of this.#lastSent.keys()) this.sendChange(number)
  }

  sendChange(number: KidNumber): void {
    const { kids, settings } = this.#state
    const kid = kids.get(number)
    // A kid that is still starting has no clients. Without shutdown code, it exits at once.
    if (kid === undefined || !(hasBeenUp(kid) || kid.hasShutdownCode)) {
      this.#lastSent.delete(number)
      return
    }
    if (kid.deadlineReason !== 'stop timeout' || !Number.isFinite(kid.deadline)) return
    const command: DeadlineCommand = {
      type: 'deadline',
      at: Math.floor(kid.deadline + monotonicOffsetMs),
      timeoutMs: Math.round(this.isStopping ? settings.stopTimeout : settings.leaveTimeout),
    }
    if (!isWorthSending(command, this.#lastSent.get(number), this.isStopping)) return
    this.#lastSent.set(number, command)
    this.#send(command, number)
  }
}

/** The `leaveTimeout` of a later reload does not apply to a kid that already drains. */
function isWorthSending(
  next: DeadlineCommand,
  last: DeadlineCommand | undefined,
  isStopping: boolean,
): boolean {
  if (last === undefined || (isStopping && next.timeoutMs !== last.timeoutMs)) return true
  return next.at < last.at || next.at >= last.at + minPostponementMs
}
