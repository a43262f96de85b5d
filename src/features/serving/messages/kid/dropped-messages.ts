/** Reports to the parent how many messages this kid has dropped. */

import type { Channel } from '../ipc/channel.js'
import type { ChannelError } from '../ipc/errors.js'
import { lostMessagesType } from '../protocol.js'

/** How long drops are accumulated before they are reported. */
const reportDelayMs = 100

/**
 * Only the kid knows about its drops. Returns a function that reports any that are still pending.
 */
export function reportDroppedMessages(channel: Channel): () => void {
  let lostCount = 0
  let timer: NodeJS.Timeout | undefined
  const report = () => {
    clearTimeout(timer)
    timer = undefined
    const count = lostCount
    if (count === 0) return
    lostCount = 0
    channel.ask(lostMessagesType, count).catch(({ code }: ChannelError) => {
      // The report itself was dropped. It does not count as a lost message, and it is retried.
      if (code === 'FULL') lostCount += count - 1
    })
  }
  channel.onDropped(() => {
    lostCount++
    timer ??= setTimeout(report, reportDelayMs).unref()
  })
  return report
}
