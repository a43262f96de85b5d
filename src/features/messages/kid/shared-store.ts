/** The store of all kids, as a handler sees it: `kid.store`. */

import type { Store } from '../parent/store.js'

/** The store methods that are available to handlers. */
type Offered = Pick<Store, 'get' | 'set' | 'delete' | 'increment' | 'compareAndSet'>

/**
 * A key-value store that all kids of a server share. It lives in the parent's memory: it outlasts
 * kids and upgrades, and is gone when the server stops. Values must be JSON-serializable. The
 * limits are 100000 values and 32 MiB. Each method resolves with the result of the parent's store,
 * and rejects with ChannelError if the parent does not answer or the store is full.
 */
export type SharedStore = {
  [Name in keyof Offered]: (
    ...given: Parameters<Offered[Name]>
  ) => Promise<ReturnType<Offered[Name]>>
}
