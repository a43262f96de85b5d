/** The kid's side of messaging: the channel behind `kid.send`, `kid.ask` and `kid.store`. */

import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import type { KidMessaging } from '../../../kid/runtime/loop/kid-handle.js'
import type { SharedStore } from '../../../protocol/messaging.js'
import { Channel } from './ipc/channel.js'
import { reportDroppedMessages } from './kid/dropped-messages.js'
import { createStoreClient } from './kid/store.js'
import { appChannelLimits, storeQuestionType } from './protocol.js'

class KidMessages implements KidMessaging {
  /** Undefined without the `messages` option, or before it is opened. */
  channel: Channel | undefined

  createStore(kid: Kid): SharedStore {
    return createStoreClient((question) => kid.ask(storeQuestionType, question))
  }
}

export function attach({ startupInfo, handleDependencies }: KidProcess): KidFeature {
  const { serves, messagesInFd, messagesOutFd } = startupInfo.settings
  const messages = new KidMessages()
  handleDependencies.messaging = messages
  const openChannel = () => {
    if (messagesInFd === undefined || messagesOutFd === undefined) return
    const limits = serves.kind === 'app' ? appChannelLimits : {}
    messages.channel = new Channel({ in: messagesInFd, out: messagesOutFd }, limits).unref()
    handleDependencies.exitHooks.add(reportDroppedMessages(messages.channel))
  }
  // An app starts running now. A handler's channel opens later, because messages that arrive
  // before `setup` adds listeners would be lost.
  if (serves.kind === 'app') openChannel()
  return {
    onHandlerLoaded: () => messages.channel ?? openChannel(),
    close: () => messages.channel?.close(),
  }
}

/** The whole channel of a kid, for features that relay their own frames. */
export function channelOf({ handleDependencies: { messaging } }: KidProcess): Channel | undefined {
  return messaging instanceof KidMessages ? messaging.channel : undefined
}
