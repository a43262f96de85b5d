/** A kid's two message pipes, one in each direction. Only with the `messages` option. */

import pTimeout from 'p-timeout'
import { afterlife } from '../../../parent/kids/output-pipe.js'
import type { KidPart } from '../../../parent/kids/spawn/kid-part.js'
import { type OpenPipe, openBothWays } from '../../../parent/kids/spawn/pipes.js'
import { environmentNames as names } from '../../../protocol/limits.js'
import { close, setNonBlocking } from '../../../system/descriptors.js'
import { Channel } from '../ipc/channel.js'
import type { ChannelError } from '../ipc/errors.js'

/**
 * How long to keep reading a dead kid's remaining messages, if the program consumes them slowly.
 */
const longestAfterlife = 10_000

/**
 * Opens both pipes with `openBothWays`. `onConnect` receives the channel once the kid has its ends.
 * If the kid sends malformed data, `onMalformed` receives a description.
 */
export function pipesForMessages(
  open: OpenPipe,
  connect: (channel: Channel) => void,
  broke: (detail: string) => void,
): KidPart {
  const { down, up } = openBothWays(open)
  const kidFds = [down.readFd, up.writeFd]
  const ours = { in: up.readFd, out: down.writeFd }
  // A kid must never block on its parent.
  for (const fd of kidFds) setNonBlocking(fd, true)
  let channel: Channel | undefined
  let isOver = false
  return {
    fds: { messagesInFd: down.readFd, messagesOutFd: up.writeFd },
    // Kids in other languages learn the descriptors only from these variables.
    env: (inKid) => ({
      [names.messagesInFd]: String(inKid(down.readFd)),
      [names.messagesOutFd]: String(inKid(up.writeFd)),
    }),
    start() {
      for (const fd of kidFds) close(fd)
      channel = new Channel(ours)
      channel.closed.catch(({ code, message }: ChannelError) => {
        // A dying kid may leave half a message.
        if (code === 'MALFORMED' && !isOver) broke(message)
      })
      connect(channel)
    },
    abandon() {
      for (const fd of [...kidFds, ours.in, ours.out]) close(fd)
    },
    ignore: () => channel?.destroy(),
    /** Resolves when the kid's last messages have been read, or no more arrive. Never rejects. */
    async end() {
      isOver = true
      if (channel === undefined) return
      const isClosed = channel.closed.catch(() => {}).then(() => true)
      const heard = () => channel?.traffic.received.messages ?? 0
      const last = performance.now() + longestAfterlife
      for (let before = -1; heard() > before && performance.now() < last; ) {
        before = heard()
        if (await pTimeout(isClosed, { milliseconds: afterlife, fallback: () => false })) return
      }
      channel.destroy()
    },
  }
}
