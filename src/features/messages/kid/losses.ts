/** Reports to the parent how many messages this kid has dropped. */

import type { Channel } from '../ipc/channel.js'
import type { ChannelError } from '../ipc/errors.js'
import { lostType } from '../lost-messages.js'

/** How long drops are accumulated before they are reported. */
const period = 100

/**
 * Only the kid knows about its drops. Returns a function that reports any that are still pending.
 */
export function tellLosses(channel: Channel): () => void {
  let lost = 0
  let timer: NodeJS.Timeout | undefined
  const tell = () => {
    clearTimeout(timer)
    timer = undefined
    const count = lost
    if (count === 0) return
    lost = 0
    channel.ask(lostType, count).catch(({ code }: ChannelError) => {
      // The report itself was dropped. It does not count as a lost message, and it is retried.
      if (code === 'FULL') lost += count - 1
    })
  }
  channel.onDropped(() => {
    lost++
    timer ??= setTimeout(tell, period).unref()
  })
  return tell
}
