/**
 * The built-in questions that a kid asks the parent over `preforkd/ipc`: store operations, and
 * reports of dropped messages. Also the limits on which both sides must agree.
 */

import type { Data, Expiry } from '../../../protocol/messaging.js'
import type { ChannelOptions } from './ipc/channel.js'

/**
 * Higher than a channel's defaults, because an app expects node:cluster, which has no limit. The
 * link between two parents has them too, so `maxMessage` passes between releases.
 */
export const appChannelLimits: ChannelOptions = { maxMessage: 16_777_216, maxWaiting: 67_108_864 }

/** The question type of store operations. */
export const storeQuestionType = 'preforkd.store'

/** The message type with which a new parent repeats its kids' store operations to the old one. */
export const storeChangeType = 'preforkd.store.changed'

/** One store operation. */
export interface StoreQuestion extends Expiry {
  readonly do: 'get' | 'set' | 'delete' | 'increment' | 'compareAndSet'
  readonly key: string
  readonly value?: Data
  readonly expected?: Data
  readonly by?: number
}

/**
 * The type of the question with which a kid reports how many more messages it has dropped. The
 * answer is empty.
 */
export const lostMessagesType = 'preforkd.lost'
