/**
 * Messages between the server and its kids, and a store that kids share. Adds their methods to the
 * server.
 */

import { attachToServers, Preforker } from '../../parent/server/preforker.js'
import './public-types.js'
import { ServerMessages } from './parent/messages.js'

/** Exported for features that depend on messages, which must be loaded after this one. */
export { ServerMessages }

attachToServers((server) => new ServerMessages(server))

/** Every server has a ServerMessages, although its methods throw without the `messages` option. */
function messagesOf(server: Preforker): ServerMessages {
  return server.part(ServerMessages) as ServerMessages
}

for (const name of ['send', 'broadcast', 'ask', 'askAll', 'answer'] as const) {
  const method: (...args: never[]) => unknown = ServerMessages.prototype[name]
  Reflect.set(Preforker.prototype, name, function (this: Preforker, ...args: never[]) {
    return method.apply(messagesOf(this), args)
  })
}
Object.defineProperty(Preforker.prototype, 'store', {
  get(this: Preforker) {
    return messagesOf(this).store
  },
})
