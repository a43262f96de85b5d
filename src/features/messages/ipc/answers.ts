/** Answers the questions that come through a channel. */

import { isPromise } from '../../../kid/kernel/handler/promise.js'
import { type Data, encodeFrame, type Frame } from './frames.js'

/** Gets the data of a question. Returns the answer, or a promise of it. */
export type Answerer = (data: Data, type: string) => unknown

/** How many questions may wait for an answer, because their answerers are at work. More are refused. */
const mostWaiting = 1_024
/** How much of an error's message the other side gets, in characters. */
const longestReason = 1_000

export class Answers {
  /** By the type of the questions. */
  readonly answerers = new Map<string, Answerer>()
  readonly #send: (frame: Buffer[]) => void
  #waiting = 0

  constructor(send: (frame: Buffer[]) => void) {
    this.#send = send
  }

  /** Answers or refuses a question. Never rejects. */
  async take({ type, id, data }: Frame): Promise<void> {
    this.#waiting++
    try {
      const answerer = this.answerers.get(type)
      if (answerer === undefined) throw new Error(`no handler is registered for "${type}"`)
      if (this.#waiting > mostWaiting) throw new Error('too many concurrent requests')
      const answer = answerer(data, type)
      // Most answers are there at once, and then leave at once.
      const settled = isPromise(answer) ? await answer : answer
      this.#send(encodeFrame('answer', '', id, settled))
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error)
      this.#send(encodeFrame('refusal', '', id, reason.slice(0, longestReason)))
    } finally {
      this.#waiting--
    }
  }
}
