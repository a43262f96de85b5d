/**
 * A channel's questions: tracks the outgoing ones until they are answered, and answers the incoming
 * ones.
 */

import { ChannelError } from './errors.js'
import type { Data, Frame } from './frames.js'

interface Question {
  readonly answer: (data: Data) => void
  readonly fail: (error: Error) => void
  /** Undefined if the question has no timeout. */
  readonly timer: NodeJS.Timeout | undefined
}

/** Question ids have 32 bits, and 0 means no id. */
const largestId = 2 ** 32 - 1

export class Questions {
  readonly #open = new Map<number, Question>()
  #last = 0

  /** Sends a question with `send` and waits for its answer. Rejects with ChannelError. */
  ask(type: string, timeout: number, send: (id: number) => void): Promise<Data> {
    const id = this.#newId()
    // p-timeout is not used, because it creates an Error up front for each call, which costs more
    // than everything else here.
    const late = () => {
      this.#close(id)?.fail(
        new ChannelError('TIMEOUT', `no answer to "${type}" within ${timeout} ms`),
      )
    }
    const answered = new Promise<Data>((answer, fail) => {
      const timer = timeout === Infinity ? undefined : setTimeout(late, timeout)
      this.#open.set(id, { answer, fail, timer })
    })
    try {
      send(id)
    } catch (error) {
      this.#close(id)?.fail(error as Error)
    }
    return answered
  }

  /** Handles an answer or a refusal. One that arrives after the timeout is ignored. */
  settle({ kind, id, data }: Frame): void {
    const question = this.#close(id)
    if (kind === 'answer') question?.answer(data)
    else question?.fail(new ChannelError('REFUSED', String(data)))
  }

  /** Rejects all pending questions, because no more answers will arrive. */
  failAll(error: ChannelError): void {
    for (const id of [...this.#open.keys()]) this.#close(id)?.fail(error)
  }

  #close(id: number): Question | undefined {
    const question = this.#open.get(id)
    clearTimeout(question?.timer)
    this.#open.delete(id)
    return question
  }

  #newId(): number {
    do this.#last = this.#last === largestId ? 1 : this.#last + 1
    while (this.#open.has(this.#last))
    return this.#last
  }
}
