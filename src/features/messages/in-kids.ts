/**
 * The kid's side of messaging: adds `send`, `on`, `ask`, `store` and the related members to the
 * `kid` object.
 */

import type { KidFeature } from '../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../kid/lifecycle/kid-process.js'
import { KidHandle } from '../../kid/runtime/loop/kid-handle.js'
import { Channel } from './ipc/channel.js'
import { reportDroppedMessages } from './kid/dropped-messages.js'
import { createStoreClient } from './kid/store.js'
import { storeQuestionType } from './protocol.js'
import type { KidMessagingApi } from './public-types.js'

/** This kid's channel; undefined without the `messages` option, or before it is opened. */
export let channel: Channel | undefined

export function attach({ inheritance, parts }: KidProcess): KidFeature {
  const { serves, messagesInFd, messagesOutFd } = inheritance.settings
  const openChannel = () => {
    if (messagesInFd === undefined || messagesOutFd === undefined) return
    channel = new Channel({ in: messagesInFd, out: messagesOutFd }).unref()
    parts.exitHooks.add(reportDroppedMessages(channel))
  }
  // A program starts running now. A handler's channel opens later, because messages that arrive
  // before `setup` adds listeners would be lost.
  if (serves.kind === 'app') openChannel()
  return { loaded: () => channel ?? openChannel(), close: () => channel?.close() }
}

/** Returns the channel. Throws if there is none, or if the kid may not use it yet. */
function requireChannel(kid: KidHandle): Channel {
  kid.refuseIfWarmed('use messages')
  if (channel !== undefined) return channel
  throw new Error('messages are disabled: start the server with messages on')
}

const kidMessagingMembers: KidMessagingApi & ThisType<KidHandle> = {
  send(type, data) {
    return requireChannel(this).send(type, data)
  },
  broadcast(type, data) {
    return requireChannel(this).sendToAll(type, data)
  },
  drained() {
    return requireChannel(this).drained()
  },
  on(type, listener) {
    return requireChannel(this).on(type, listener)
  },
  async ask(type, data, options) {
    return requireChannel(this).ask(type, data, options)
  },
  answer(type, answerer) {
    requireChannel(this).answer(type, answerer)
  },
  get store() {
    return createStoreClient((question) => this.ask(storeQuestionType, question))
  },
}
Object.defineProperties(KidHandle.prototype, Object.getOwnPropertyDescriptors(kidMessagingMembers))
