/**
 * Adapts the owner of a socket, in both directions. The owner belongs to the kid, but a TLS socket
 * gets its methods from the app's copy of preforkd/http, and those call the owner.
 */

/** The name under which other releases know `onSocketChange`. */
export const legacyNameOfOnSocketChange = 'hear'

/** `failed` and `continuesIn` have the same names in all releases. */
interface SocketOwnerMethods<Change, Socket> {
  onSocketChange(change: Change): void
  failed(error: Error): void
  continuesIn?(socket: Socket): void
}

/** Returns an owner with this release's methods, whatever the release of `owner`. */
export function adaptSocketOwner<Change, Socket>(
  owner: SocketOwnerMethods<Change, Socket>,
): SocketOwnerMethods<Change, Socket> {
  if (owner.onSocketChange !== undefined) return owner
  const olderOwner = owner as unknown as Record<
    typeof legacyNameOfOnSocketChange,
    (_: Change) => void
  >
  return {
    onSocketChange: (change) => olderOwner[legacyNameOfOnSocketChange](change),
    failed: (error) => owner.failed(error),
    continuesIn: (socket) => owner.continuesIn?.(socket),
  }
}
