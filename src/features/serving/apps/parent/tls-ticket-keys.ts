/**
 * Stores the TLS session ticket keys of an app's servers, so that all kids of a generation share
 * them.
 */

/** Keys are stored for at most this many servers. */
const maxServers = 100

/** A 48-byte ticket key and a SHA-256 hash, both in base64. */
const keyPattern = /^[\w+/]{64}$/
const hashPattern = /^[\w+/]{43}=$/

export class TicketKeys {
  #generation = 0
  readonly #keyByServerHash = new Map<string, string>()

  /**
   * Takes a kid's `[serverHash, key]` and returns the key of the first kid that sent that hash.
   * Each generation gets new keys, because a reload may change which clients are authorized.
   * @throws TypeError if the message is malformed
   */
  resolveSharedKey(generation: number, message: unknown): string {
    const [server, key] = Array.isArray(message) ? message : []
    if (!hashPattern.test(String(server)) || !keyPattern.test(String(key)))
      throw new TypeError('no keys')
    if (generation > this.#generation) {
      this.#generation = generation
      this.#keyByServerHash.clear()
    }
    const knownKeys =
      generation === this.#generation ? this.#keyByServerHash.get(server) : undefined
    if (knownKeys !== undefined) return knownKeys
    if (generation === this.#generation && this.#keyByServerHash.size < maxServers)
      this.#keyByServerHash.set(server, key)
    return key
  }
}
