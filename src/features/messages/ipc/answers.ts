/** Answers the questions that come through a channel. */

import { isPromise } from '../../../kid/kernel/handler/promise.js'
import { type Data, encodeFrame, type Frame } from './frames.js'

/** Receives a question's data and returns the answer, or a promise of it. */
export type Answerer = (data: Data, type: string) => unknown

/** The most questions that may be in progress at once. Further ones are refused. */
const mostWaiting = 1_024
/** Error messages are truncated to this many characters before they are sent. */
const longestReason = 1_000

export class Answers {
  /** The answerer for each question type. */
  readonly answerers = new Map<string, Answerer>()
  readonly #send: (frame: Buffer[]) => void
  #waiting = 0

  constructor(send: (frame: Buffer[]) => void) {
    this.#send = send
  }

  /** Sends the answer to a question, or a refusal. Never rejects. */
  async take({ type, id, data }: Frame): Promise<void> {
    this.#waiting++
    try {
      const answerer = this.answerers.get(type)
      if (answerer === undefined) throw new Error(`no handler is registered for "${type}"`)
      if (this.#waiting > mostWaiting) throw new Error('too many concurrent requests')
      const answer = answerer(data, type)
      // Most answerers are synchronous, so avoid an await and reply immediately.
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
