/** `kid.store`: the kid's client for the shared store. Each call is a question to the parent. */

import type { Data } from '../ipc/frames.js'
import type { Store } from '../parent/store.js'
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

/** The store methods that are available to handlers. */
type StoreMethods = Pick<Store, 'get' | 'set' | 'delete' | 'increment' | 'compareAndSet'>

/**
 * A key-value store that all kids of a server share. It lives in the parent's memory: it outlasts
 * kids and upgrades, and is gone when the server stops. Values must be JSON-serializable. The
 * limits are 100000 values and 32 MiB. Each method resolves with the result of the parent's store,
 * and rejects with ChannelError if the parent does not answer or the store is full.
 */
export type SharedStore = {
  [Name in keyof StoreMethods]: (
    ...args: Parameters<StoreMethods[Name]>
  ) => Promise<ReturnType<StoreMethods[Name]>>
}
