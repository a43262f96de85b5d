/**
 * The kid's side of messaging: adds `send`, `on`, `ask`, `store` and the related members to the
 * `kid` object.
 */

import { KidHandle } from '../../kid/kernel/loop/kid-handle.js'
import type { KidFeature } from '../../kid/life/feature.js'
import type { OwnKid } from '../../kid/life/own-kid.js'
import { Channel } from './ipc/channel.js'
import { tellLosses } from './kid/losses.js'
import { storeBehind } from './kid/store.js'
import type { MessagesOfKid } from './offered.js'
import { storeType } from './store.js'

/** This kid's channel; undefined without the `messages` option, or before it is opened. */
export let channel: Channel | undefined

export function attach({ inheritance, parts }: OwnKid): KidFeature {
  const { serves, messagesInFd, messagesOutFd } = inheritance.settings
  const open = () => {
    if (messagesInFd === undefined || messagesOutFd === undefined) return
    channel = new Channel({ in: messagesInFd, out: messagesOutFd }).unref()
    parts.lastWords.add(tellLosses(channel))
  }
  // A program starts running now. A handler's channel opens later, because messages that arrive
  // before `setup` adds listeners would be lost.
  if (serves.kind === 'app') open()
  return { loaded: () => channel ?? open(), close: () => channel?.close() }
}

/** Returns the channel. Throws if there is none, or if the kid may not use it yet. */
function channelFor(kid: KidHandle): Channel {
  kid.refuseIfWarmed('use messages')
  if (channel !== undefined) return channel
  throw new Error('messages are disabled: start the server with messages on')
}

const members: MessagesOfKid & ThisType<KidHandle> = {
  send(type, data) {
    return channelFor(this).send(type, data)
  },
  broadcast(type, data) {
    return channelFor(this).sendToAll(type, data)
  },
  drained() {
    return channelFor(this).drained()
  },
  on(type, listener) {
    return channelFor(this).on(type, listener)
  },
  async ask(type, data, options) {
    return channelFor(this).ask(type, data, options)
  },
  answer(type, answerer) {
    channelFor(this).answer(type, answerer)
  },
  get store() {
    return storeBehind((question) => this.ask(storeType, question))
  },
}
Object.defineProperties(KidHandle.prototype, Object.getOwnPropertyDescriptors(members))
