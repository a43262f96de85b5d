/** Sends each kid the terms of its drain whenever they have changed. */

import type { KidNumber } from '../../core/id-types.js'
import { drainTermsOf } from '../../core/kids/drain-terms.js'
import type { Kid } from '../../core/kids/kid-record.js'
import type { State } from '../../core/state.js'
import { type DrainTerms, drainFlags, type TermsCommand } from '../../protocol/commands.js'
import { monotonicOffsetMs } from '../../system/event-loop.js'

/** A shrinking queue postpones the deadline with each request, which is not worth a line each. */
const minPostponementMs = 100

/** Returns false if the kid has no process yet. */
type SendTerms = (command: TermsCommand, kid: KidNumber) => boolean

export class DrainTermsSender {
  readonly #state: State
  readonly #send: SendTerms
  readonly #lastSent = new WeakMap<Kid, DrainTerms>()

  constructor(state: State, send: SendTerms) {
    this.#state = state
    this.#send = send
  }

  sendChanges(): void {
    for (const kid of this.#state.kids.values()) {
      const terms = drainTermsOf(this.#state, kid)
      if (terms === undefined || !hasChanged(terms, this.#lastSent.get(kid))) continue
      if (this.#send(toCommand(terms), kid.number)) this.#lastSent.set(kid, terms)
    }
  }
}

function hasChanged(next: DrainTerms, last: DrainTerms | undefined): boolean {
  if (drainFlags.some((flag) => next[flag] !== (last?.[flag] ?? false))) return true
  if (next.deadline === undefined) return false
  if (last?.deadline === undefined) return true
  const postponementMs = next.deadline.at - last.deadline.at
  return postponementMs < 0 || postponementMs >= minPostponementMs
}

function toCommand({ deadline, ...flags }: DrainTerms): TermsCommand {
  if (deadline === undefined) return { type: 'terms', ...flags }
  const at = Math.floor(deadline.at + monotonicOffsetMs)
  return { type: 'terms', ...flags, deadline: { at, timeoutMs: Math.round(deadline.timeoutMs) } }
}
