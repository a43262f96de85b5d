/** A client of a row: it has an id, asks the handler for something, and knows what its end means. */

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

export class Asked extends Client {
  readonly id: number
  /** As `Date.now()` has it. */
  readonly begun = Date.now()
  #dropped = false

  constructor(address: Place, id: number, what: string, options: AskedOptions) {
    const { timeout = patience, silent = false } = options
    super(address, {
      ...(silent ? {} : { send: `${id} ${what}\n` }),
      timeout,
    })
    this.id = id
  }

  /** How it ended; never rejects. */
  get ended(): Promise<AskedEnd> {
    return this.outcome.then(({ result, text }) => {
      if (this.#dropped) return 'dropped'
      if (result === 'ok') return this.#isAnswer(text) ? 'ok' : 'eof'
      return ({ reset: 'rst', closed: 'eof' } as const)[result as 'reset' | 'closed'] ?? result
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

  #isAnswer(text: string): boolean {
    return new RegExp(`^${this.id} \\d+\\n$`).test(text)
  }
}
