/**
 * The built-in questions that a kid asks the parent over `preforkd/ipc`: store operations, and
 * reports of dropped messages.
 */

import type { Data } from './ipc/frames.js'

/** The question type of store operations. */
export const storeQuestionType = 'preforkd.store'

/** How long a value is kept. */
export interface Expiry {
  /** In milliseconds. By default a value stays until it is deleted or the server stops. */
  readonly expires?: number | undefined
}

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
