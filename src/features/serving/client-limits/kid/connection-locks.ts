/**
 * Counts each client's connections across all kids. A client has `limit` bytes in a shared file,
 * and each connection locks one. No kid ever waits for another, and the kernel releases the locks
 * of a kid that dies.
 */

import { tryLockByte, unlockByte } from '../system/lock-file.js'

/** Room for the highest `maxPerClient`. The kids of two releases share the file in an upgrade. */
const bytesPerClient = 1_024n

export class ConnectionLocks {
  readonly #fd: number
  readonly #limit: bigint
  /** The kernel would grant this process a lock that it already has. */
  readonly #heldOffsets = new Set<bigint>()

  /** This process must never close a descriptor of the file: that would release all its locks. */
  constructor(fd: number, limit: number) {
    this.#fd = fd
    this.#limit = BigInt(limit)
  }

  /**
   * Returns the function that releases the lock, or undefined if the client is at its limit.
   * @throws SystemError
   */
  acquire(clientId: bigint): (() => void) | undefined {
    const start = clientId * bytesPerClient
    // Always from the first byte. From a random one, a kid could find each byte locked in turn
    // although the client never had that many connections at once.
    for (let offset = start; offset < start + this.#limit; offset++) {
      if (this.#heldOffsets.has(offset) || !tryLockByte(this.#fd, offset)) continue
      this.#heldOffsets.add(offset)
      return () => {
        this.#heldOffsets.delete(offset)
        // After a failure, this kid can still use the byte, and its next release frees it.
        unlockByte(this.#fd, offset)
      }
    }
    return undefined
  }
}
