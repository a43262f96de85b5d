/** Closes a draining kid's WebSockets, without losing what was written to them. */

import type { ServedConnection } from '../runtime/contract.js'
import { idleAfterMs } from '../runtime/loop/idle-connections.js'
import { describePendingCount, type PendingItem } from './drain-rules/pending-items.js'
import type { DrainingConnections } from './draining-connections.js'
import type { Closable } from './stream-closer.js'

export class DrainingWebSockets {
  /** How many are closed for the app, while the kernel still delivers their output. */
  lingeringCount = 0
  readonly #connections: DrainingConnections
  readonly #isBlockingClients: () => boolean
  /** `StreamCloser` needs the same object at each poll. */
  readonly #closables = new WeakMap<ServedConnection, Closable>()
  /** Once is enough, because many live feeds are never up to date at the same time. */
  #caughtUp = new WeakSet<ServedConnection>()
  #cutCount = 0

  constructor(connections: DrainingConnections, isBlockingClients: () => boolean) {
    this.#connections = connections
    this.#isBlockingClients = isBlockingClients
  }

  /** Whether each client has stalled, or had no unsent output at this call or an earlier one. */
  haveCaughtUp(): boolean {
    let isAnyReading = false
    for (const connection of this.#connections.webSockets) {
      const stallMs = this.#caughtUp.has(connection) ? undefined : connection.outputStallMs
      if (stallMs === undefined) this.#caughtUp.add(connection)
      else if (stallMs < idleAfterMs) isAnyReading = true
    }
    return !isAnyReading
  }

  /** Each client must catch up again. */
  resetCatchUp(): void {
    this.#caughtUp = new WeakSet()
  }

  /** Until `flushDeadline`, omits those whose output a close would cut. */
  listClosables(flushDeadline: number, isPastStallDeadline: boolean): Closable[] {
    const hasTime = performance.now() < flushDeadline
    const maxStallMs = isPastStallDeadline ? idleAfterMs : Infinity
    const { webSockets, busyRelays } = this.#connections
    const isFlushing = (each: ServedConnection) =>
      this.#wouldCutOutput(each) ? (each.outputStallMs ?? 0) < maxStallMs : busyRelays.has(each)
    return webSockets
      .filter((each) => !(hasTime && isFlushing(each)))
      .map((each) => this.#toClosable(each))
  }

  /** For the exit, which also cuts the output of those that are still open. */
  describeCutOutput(): PendingItem[] {
    const open = this.#connections.webSockets.filter((each) => this.#wouldCutOutput(each))
    const count = this.#cutCount + open.length
    return describePendingCount(count, "a WebSocket's output", "WebSockets' output")
  }

  /** While new clients wait, no descriptor lingers to protect what the kernel has yet to send. */
  #wouldCutOutput(connection: ServedConnection): boolean {
    if (connection.hasBufferedOutput) return true
    return this.#isBlockingClients() && connection.outputStallMs !== undefined
  }

  #toClosable(connection: ServedConnection): Closable {
    const closable = this.#closables.get(connection) ?? { destroy: () => this.#close(connection) }
    this.#closables.set(connection, closable)
    return closable
  }

  #close(connection: ServedConnection): void {
    const isCut = this.#wouldCutOutput(connection)
    if (isCut) this.#cutCount++
    // A client that never closes, such as a sleeping phone, must not keep all others waiting. Nor
    // may one that is too slow for its feed hold the exit, for output that is cut anyway.
    if (isCut || this.#isBlockingClients() || connection.destroyAndLinger === undefined)
      connection.destroy()
    else {
      this.lingeringCount++
      connection.destroyAndLinger(() => this.lingeringCount--)
    }
  }
}
