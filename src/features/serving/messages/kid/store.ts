/** `kid.store`: the kid's client for the shared store. Each call is a question to the parent. */

import type { Data, SharedStore } from '../../../../protocol/messaging.js'
import type { StoreQuestion } from '../protocol.js'

export function createStoreClient(ask: (question: StoreQuestion) => Promise<Data>): SharedStore {
  return {
    get: (key) => ask({ do: 'get', key }),
    set: (key, value, expiry) => ask({ ...expiry, do: 'set', key, value }),
    delete: (key) => ask({ do: 'delete', key }),
    increment: (key, by = 1, expiry) => ask({ ...expiry, do: 'increment', key, by }),
    compareAndSet: (key, expected, value, expiry) =>
      ask({ ...expiry, do: 'compareAndSet', key, expected, value }),
  }
}
