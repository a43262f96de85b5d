/**
 * The channels between the parents of an upgrade, for as long as both run. They carry the kids'
 * broadcasts in both directions, the old kids' store requests to the new parent, and the new kids'
 * changes back. A parent that is upgraded while its predecessor still drains has two links, and
 * relays between them.
 */

import pTimeout from 'p-timeout'
import type { Data } from '../../../../protocol/messaging.js'
import { readTimeScale } from '../../../../system/time-scale.js'
import { Channel } from '../ipc/channel.js'
import type { ChannelEnds } from '../ipc/channel-ends.js'
import type { ChannelError } from '../ipc/errors.js'
import { encodeRelay, type Frame } from '../ipc/frames.js'
import { appChannelLimits, storeChangeType, storeQuestionType } from '../protocol.js'
import type { Store } from './store.js'

/** How long to wait for the other parent. Kids must keep serving if it hangs. */
const replyTimeoutMs = 1_000

interface LinkEvents {
  /** A kid of another parent has sent a broadcast. */
  onBroadcast(frame: Frame): void
  /** A frame was dropped, because the other parent does not read. */
  onDropped(): void
  /** The local store has answered a request, although the new parent still runs. */
  onUnanswered(): void
}

export class ParentLinks {
  readonly #store: Store
  readonly #events: LinkEvents
  readonly #links = new Map<'old' | 'new', Channel>()

  constructor(store: Store, events: LinkEvents) {
    this.#store = store
    this.#events = events
  }

  /** Opens the link to the old or the new parent. */
  open(parent: 'old' | 'new', ends: ChannelEnds): void {
    const link = new Channel(ends, appChannelLimits).unref()
    this.#links.set(parent, link)
    if (parent === 'old') this.#answerRequests(link, true)
    else link.on(storeChangeType, (question) => this.#onStoreChange(question))
    link.onDropped(this.#events.onDropped)
    link.relay = (frame) => {
      this.#events.onBroadcast(frame)
      this.#links.get(parent === 'old' ? 'new' : 'old')?.sendFrame(encodeRelay(frame, frame.type))
    }
    const onClosed = () => this.#links.get(parent) === link && this.#links.delete(parent)
    link.closed.then(onClosed, onClosed)
  }

  /** Passes a kid's broadcast on to the other parents, as `type`. Returns whether there are any. */
  forward(frame: Frame, type = frame.type): boolean {
    for (const link of this.#links.values()) link.sendFrame(encodeRelay(frame, type))
    return this.#links.size > 0
  }

  /** Answers the store requests of a kid, from the newest parent's store. */
  serveStore(channel: Channel): void {
    this.#answerRequests(channel, false)
  }

  /** Delivers the last broadcasts, and closes the links. Never rejects. */
  async close(): Promise<void> {
    const links = [...this.#links.values()]
    if (links.length === 0) return
    const closed = Promise.allSettled(links.map((link) => link.close()))
    await pTimeout(closed, { milliseconds: replyTimeoutMs, fallback: () => {} })
    for (const link of links) link.destroy()
  }

  /** `isFromOldParent`: that parent executes the request itself, once it has the answer. */
  #answerRequests(channel: Channel, isFromOldParent: boolean): void {
    const execute = (question: Data) =>
      isFromOldParent ? this.#store.executeRequest(question) : this.#executeAndCopy(question)
    // A burst of requests must not fail because they are forwarded. The timeout bounds them.
    channel.answerWithoutLimit(storeQuestionType, (question) => {
      const link = this.#links.get('new')
      return link ? this.#askNewParent(link, question, execute) : execute(question)
    })
  }

  /** Keeps the old parent's store current, because its kids go on with it if this parent dies. */
  #executeAndCopy(question: Data): Data {
    const result = this.#store.executeRequest(question)
    if (question.do !== 'get') this.#links.get('old')?.send(storeChangeType, question)
    return result
  }

  #onStoreChange(question: Data): void {
    // The answers that came before it are executed in microtasks too.
    queueMicrotask(() => attempt(() => this.#executeAndCopy(question)))
  }

  /** The local store executes each request too, in the order of the new parent's store. */
  #askNewParent(link: Channel, question: Data, execute: (question: Data) => Data): Promise<Data> {
    const timeout = replyTimeoutMs * readTimeScale()
    const onAnswer = (answer: Data) => {
      attempt(() => execute(question))
      return answer
    }
    const onError = (error: ChannelError) => {
      if (error.code === 'REFUSED') throw error
      if (error.code !== 'CLOSED') this.#events.onUnanswered()
      return execute(question)
    }
    return link.ask(storeQuestionType, question, { timeout }).then(onAnswer, onError)
  }
}

/** For a change that the new parent has made. The local store may be full, or have other limits. */
function attempt(change: () => void): void {
  try {
    change()
  } catch {
    // Nobody waits for the result.
  }
}
