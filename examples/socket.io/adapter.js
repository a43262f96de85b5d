// Connects the Socket.IO servers of all kids, so that `io.emit`, rooms and `fetchSockets` reach
// every kid's clients. See handler.js for how to use it.

import { deserialize, serialize } from 'node:v8'
import { ClusterAdapterWithHeartbeat } from 'socket.io-adapter'

const type = 'socket.io'

/**
 * Creates the value for the `adapter` option of a kid's Socket.IO server.
 * @param {import('preforkd').Kid} kid
 */
export function amongKids(kid) {
  const adapters = new Map()
  kid.on(type, (bytes) => {
    const message = deserialize(/** @type {Buffer} */ (bytes))
    adapters.get(message.nsp)?.onMessage(message)
  })
  // Sent as bytes, because packets can contain binary data that JSON cannot represent.
  const publish = (/** @type {object} */ message) => kid.broadcast(type, serialize(message))
  return class extends ClusterAdapterWithHeartbeat {
    /** @param {import('socket.io').Namespace} namespace */
    constructor(namespace) {
      super(namespace, {})
      adapters.set(namespace.name, this)
    }

    /** @param {object} message */
    async doPublish(message) {
      publish(message)
      // The offset, which only connection state recovery needs.
      return ''
    }

    /**
     * @param {string} _
     * @param {object} response
     */
    async doPublishResponse(_, response) {
      publish(response)
    }
  }
}
