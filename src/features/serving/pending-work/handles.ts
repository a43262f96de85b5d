/** Finds the sockets and child processes that are ref'd. These classes have no `hasRef()`. */

export type Handles = ReadonlySet<object>

/** The objects that would keep plain `node` alive, including the sockets below TLS sockets. */
export function findReferencedHandles(): Handles {
  const owners: { _parent?: object | null }[] = Reflect.get(process, '_getActiveHandles')()
  return new Set(owners.flatMap((owner) => [owner, owner._parent ?? owner]))
}
