/**
 * A client for fault tests. It has an id, sends a command to the handler, and classifies how its
 * connection ends.
 */

import type { Ledger } from '../../support/clients/ledger.js'
import { Client, type ConnectionOutcome, type Endpoint } from '../../support/clients/tcp.js'

/** Even on a busy machine, a client that waits this long has been forgotten. */
const defaultTimeoutMs = 60_000

export interface FaultClientOptions {
  readonly listener?: number
  /** The total timeout in milliseconds. */
  readonly timeout?: number
  /** Do not send anything on connect. */
  readonly silent?: boolean
}

/** `eof`: closed without a complete response. `dropped`: closed by the test itself. */
export type ClientOutcome = 'ok' | 'rst' | 'eof' | 'refused' | 'timeout' | 'dropped'

/**
 * The ledger of a row's clients. `begun` is a `Date.now()` timestamp, comparable with those in the
 * log.
 */
export type ClientLedger = Ledger<{ readonly id: number; readonly begun: number }>

export class FaultClient extends Client {
  readonly id: number
  /** Resolves to the outcome once the ledger has recorded it. Never rejects. */
  readonly ended: Promise<ClientOutcome>
  #dropped = false

  constructor(
    address: Endpoint,
    ledger: ClientLedger,
    command: string,
    options: FaultClientOptions,
  ) {
    const { timeout = defaultTimeoutMs, silent = false } = options
    const id = ledger.sent + 1
    super(address, { ...(silent ? {} : { send: `${id} ${command}\n` }), timeout })
    this.id = id
    const entry = ledger.send({ id, begun: Date.now() })
    this.ended = this.outcome.then((outcome) => {
      const end = this.#classify(outcome)
      entry.end(end === 'ok' ? 'answered' : end === 'dropped' ? 'left' : 'lost', end)
      return end
    })
  }

  /** Lets a handler that is running the `keep` command continue. */
  release(): void {
    this.socket.write('go\n')
  }

  /** Resolves to the pid of the kid that responded. */
  async servedBy(): Promise<number> {
    const { text, result } = await this.outcome
    if (!this.#isValidResponse(text))
      throw new Error(`client ${this.id} has no answer: ${result} '${text}'`)
    return Number(text.split(' ')[1])
  }

  override drop(reset = false): Promise<ConnectionOutcome> {
    // If the connection has already ended, the server closed it, not the test.
    this.#dropped ||= !this.socket.destroyed && !this.socket.readableEnded
    // Node.js cannot reset a TLS socket.
    if (reset && !('encrypted' in this.socket)) this.socket.resetAndDestroy()
    return super.drop()
  }

  #classify({ result, text }: ConnectionOutcome): ClientOutcome {
    if (this.#dropped) return 'dropped'
    if (result === 'ok') return this.#isValidResponse(text) ? 'ok' : 'eof'
    return ({ reset: 'rst', closed: 'eof' } as const)[result as 'reset' | 'closed'] ?? result
  }

  #isValidResponse(text: string): boolean {
    return new RegExp(`^${this.id} \\d+\\n$`).test(text)
  }
}
