/** A client of a row: it has an id, asks the handler for something, and knows what its end means. */

import type { Ledger } from '../clients/ledger.js'
import { Client, type Outcome, type Place } from '../clients/tcp.js'

/** In milliseconds: whoever waits for longer was forgotten, also on a busy machine. */
const patience = 60_000

export interface AskedOptions {
  readonly listener?: number
  /** Milliseconds that it may take altogether. */
  readonly timeout?: number
  /** Says nothing by itself. */
  readonly silent?: boolean
}

/** `eof`: an end without the whole answer; `dropped`: by the row itself. */
export type AskedEnd = 'ok' | 'rst' | 'eof' | 'refused' | 'timeout' | 'dropped'

/** The clients of a row. `begun` is as `Date.now()` has it, like the times of a log. */
export type Clients = Ledger<{ readonly id: number; readonly begun: number }>

export class Asked extends Client {
  readonly id: number
  /** How it ended, once the ledger has that; never rejects. */
  readonly ended: Promise<AskedEnd>
  #dropped = false

  constructor(address: Place, ledger: Clients, what: string, options: AskedOptions) {
    const { timeout = patience, silent = false } = options
    const id = ledger.sent + 1
    super(address, { ...(silent ? {} : { send: `${id} ${what}\n` }), timeout })
    this.id = id
    const entry = ledger.send({ id, begun: Date.now() })
    this.ended = this.outcome.then((outcome) => {
      const end = this.#endOf(outcome)
      entry.end(end === 'ok' ? 'answered' : end === 'dropped' ? 'left' : 'lost', end)
      return end
    })
  }

  /** Lets a handler that was asked to `keep` the connection go on. */
  release(): void {
    this.socket.write('go\n')
  }

  /** The pid that answered, once it has. */
  async servedBy(): Promise<number> {
    const { text, result } = await this.outcome
    if (!this.#isAnswer(text))
      throw new Error(`client ${this.id} has no answer: ${result} '${text}'`)
    return Number(text.split(' ')[1])
  }

  override drop(reset = false): Promise<Outcome> {
    // An end that has come already is the server's doing.
    this.#dropped ||= !this.socket.destroyed && !this.socket.readableEnded
    // Node.js cannot reset a TLS socket.
    if (reset && !('encrypted' in this.socket)) this.socket.resetAndDestroy()
    return super.drop()
  }

  #endOf({ result, text }: Outcome): AskedEnd {
    if (this.#dropped) return 'dropped'
    if (result === 'ok') return this.#isAnswer(text) ? 'ok' : 'eof'
    return ({ reset: 'rst', closed: 'eof' } as const)[result as 'reset' | 'closed'] ?? result
  }

  #isAnswer(text: string): boolean {
    return new RegExp(`^${this.id} \\d+\\n$`).test(text)
  }
}
