/**
 * Follows the operations that were awaiting a response when the kid came up, until they end. A
 * subscription or a loop of long polls keeps its connection waiting. A query leaves it idle.
 */

import { clearTimeout, setTimeout } from 'node:timers'

/** Sampled, because no event shows the traffic of an addon, or of TLS on an existing socket. */
const sampleIntervalMs = 100
const maxIdleMs = 500
/** A consumer waits for life, so the sampling backs off after 10 s without an idle connection. */
const samplesBeforeBackoff = 100
const backoffIntervalMs = 1_000

/** The state of a connection. The counters may have any unit. */
export interface Traffic {
  readonly isWaiting: boolean
  readonly sent: number
  readonly received: number
}

interface Operation {
  /** Returns undefined if the connection is closed. */
  readonly readTraffic: () => Traffic | undefined
  readonly atStartup: Traffic
  /** Waiting is subtracted. It is no reset, because steady traffic leaves only short pauses. */
  idleMs: number
}

/** Has a timer only while it has an operation. */
export class StartupOperations<Connection> {
  readonly #operations = new Map<Connection, Operation>()
  #timer: NodeJS.Timeout | undefined
  #samplesSinceIdle = 0

  /** Does nothing unless the connection is waiting. */
  add(connection: Connection, readTraffic: Operation['readTraffic']): void {
    const atStartup = readTraffic()
    if (!atStartup?.isWaiting) return
    this.#operations.set(connection, { readTraffic, atStartup, idleMs: 0 })
    this.#scheduleSample()
  }

  has(connection: Connection): boolean {
    return this.#operations.has(connection)
  }

  get connections(): Connection[] {
    return [...this.#operations.keys()]
  }

  /** Those that were answered and have sent again: the next long poll, or a request's query. */
  get reusedConnections(): Connection[] {
    return [...this.#operations].flatMap(([connection, { readTraffic, atStartup }]) => {
      const { sent, received } = readTraffic() ?? atStartup
      return sent !== atStartup.sent && received !== atStartup.received ? [connection] : []
    })
  }

  sample(): void {
    this.#samplesSinceIdle++
    for (const [connection, operation] of this.#operations) {
      const traffic = operation.readTraffic()
      if (!traffic?.isWaiting) this.#samplesSinceIdle = 0
      const changeMs = traffic?.isWaiting ? -sampleIntervalMs : sampleIntervalMs
      operation.idleMs = Math.max(0, operation.idleMs + changeMs)
      if (traffic === undefined || operation.idleMs >= maxIdleMs)
        this.#operations.delete(connection)
    }
    this.#scheduleSample()
  }

  #scheduleSample(): void {
    clearTimeout(this.#timer)
    if (this.#operations.size === 0) return
    const delayMs =
      this.#samplesSinceIdle < samplesBeforeBackoff ? sampleIntervalMs : backoffIntervalMs
    this.#timer = setTimeout(() => this.sample(), delayMs).unref()
  }
}
