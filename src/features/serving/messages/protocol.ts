/**
 * The built-in questions that a kid asks the parent over `preforkd/ipc`: store operations, and
 * reports of dropped messages.
 */

import type { Data, Expiry } from '../../../protocol/messaging.js'

/** The question type of store operations. */
export const storeQuestionType = 'preforkd.store'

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
