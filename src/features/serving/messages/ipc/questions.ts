/**
 * A channel's questions: tracks the outgoing ones until they are answered, and answers the incoming
 * ones.
 */

import { afterNextPollPhase } from '../../../../kid/runtime/handler/after-poll.js'
import { isPromise } from '../../../../kid/runtime/handler/promise.js'
import type { Answerer, Data } from '../../../../protocol/messaging.js'
import { ChannelError } from './errors.js'
import { encodeFrame, type Frame } from './frames.js'

interface PendingQuestion {
  readonly resolve: (data: Data) => void
  readonly reject: (error: Error) => void
  /** Undefined if the question has no timeout. */
  timer: NodeJS.Timeout | undefined
}

/** Question ids have 32 bits, and 0 means no id. */
const maxQuestionId = 2 ** 32 - 1

export class OutgoingQuestions {
  readonly #pendingQuestions = new Map<number, PendingQuestion>()
  #lastId = 0

  /** Sends a question with `send` and waits for its answer. Rejects with ChannelError. */
  ask(type: string, timeout: number, send: (id: number) => void): Promise<Data> {
    const id = this.#newId()
    // p-timeout is not used, because it creates an Error up front for each call, which costs more
    // than everything else here.
    const onTimeout = () => {
      this.#takePendingQuestion(id)?.reject(
        new ChannelError('TIMEOUT', `no answer to "${type}" within ${timeout} ms`),
      )
    }
    const answerPromise = new Promise<Data>((resolve, reject) => {
      const question: PendingQuestion = { resolve, reject, timer: undefined }
      this.#pendingQuestions.set(id, question)
      if (timeout === Infinity) return
      // Synchronous work in this process can use up only one of the two halves. In the other, the
      // question is sent and its answer is read.
      question.timer = setTimeout(() => {
        question.timer = setTimeout(afterNextPollPhase, Math.ceil(timeout / 2), onTimeout)
      }, timeout / 2)
    })
    try {
      send(id)
    } catch (error) {
      this.#takePendingQuestion(id)?.reject(error as Error)
    }
    return answerPromise
  }

  /** Handles an answer or a refusal. One that arrives after the timeout is ignored. */
  settleQuestion({ kind, id, data }: Frame): void {
    const question = this.#takePendingQuestion(id)
    if (kind === 'answer') question?.resolve(data)
    else question?.reject(new ChannelError('REFUSED', String(data)))
  }

  /** Rejects all pending questions, because no more answers will arrive. */
  failAll(error: ChannelError): void {
    for (const id of [...this.#pendingQuestions.keys()])
      this.#takePendingQuestion(id)?.reject(error)
  }

  #takePendingQuestion(id: number): PendingQuestion | undefined {
    const question = this.#pendingQuestions.get(id)
    clearTimeout(question?.timer)
    this.#pendingQuestions.delete(id)
    return question
  }

  #newId(): number {
    do this.#lastId = this.#lastId === maxQuestionId ? 1 : this.#lastId + 1
    while (this.#pendingQuestions.has(this.#lastId))
    return this.#lastId
  }
}

/** The most questions that may be in progress at once. Further ones are refused. */
const maxPendingAnswers = 1_024
/** Error messages are truncated to this many characters before they are sent. */
const maxReasonLength = 1_000

export class IncomingQuestions {
  /** The answerer for each question type. */
  readonly answerers = new Map<string, Answerer>()
  /** The types to which `maxPendingAnswers` does not apply. */
  readonly unlimitedTypes = new Set<string>()
  readonly #sendFrame: (frame: Buffer[]) => void
  #pendingAnswerCount = 0

  constructor(send: (frame: Buffer[]) => void) {
    this.#sendFrame = send
  }

  /** Sends the answer to a question, or a refusal. Never rejects. */
  async answerQuestion({ type, id, data }: Frame): Promise<void> {
    const isLimited = !this.unlimitedTypes.has(type)
    if (isLimited) this.#pendingAnswerCount++
    try {
      const answerer = this.answerers.get(type)
      if (answerer === undefined) throw new Error(`no handler is registered for "${type}"`)
      if (isLimited && this.#pendingAnswerCount > maxPendingAnswers)
        throw new Error('too many concurrent requests')
      const answer = answerer(data, type)
      // Most answerers are synchronous, so avoid an await and reply immediately.
      const settledAnswer = isPromise(answer) ? await answer : answer
      this.#sendFrame(encodeFrame('answer', '', id, settledAnswer))
    } catch (error) {
      const reason = describeFailure(error)
      this.#sendFrame(encodeFrame('refusal', '', id, reason.slice(0, maxReasonLength)))
    } finally {
      if (isLimited) this.#pendingAnswerCount--
    }
  }
}

/** An answerer can throw anything, such as an object that has no `toString`. */
function describeFailure(error: unknown): string {
  try {
    return String(error instanceof Error ? error.message : error)
  } catch {
    return 'the answerer failed'
  }
}
