/** `kid.store`: the kid's client for the shared store. Each call is a question to the parent. */

import type { Data, SharedStore } from '../../../../protocol/messaging.js'
import { stringifyValue } from '../ipc/json.js'
import type { StoreQuestion } from '../protocol.js'

export function createStoreClient(ask: (question: StoreQuestion) => Promise<Data>): SharedStore {
  const askToWrite = async (question: StoreQuestion) => {
    // Inside a question, a Map would silently become `{}`, and a Buffer an object.
    if (typeof question.value === 'object') stringifyValue(question.value)
    return ask(question)
  }
  return {
    get: (key) => ask({ do: 'get', key }),
    set: (key, value, expiry) => askToWrite({ ...expiry, do: 'set', key, value }),
    delete: (key) => ask({ do: 'delete', key }),
    increment: (key, by = 1, expiry) => ask({ ...expiry, do: 'increment', key, by }),
    compareAndSet: (key, expected, value, expiry) =>
      askToWrite({ ...expiry, do: 'compareAndSet', key, expected, value }),
  }
}
