/** A kid's two message pipes, one in each direction. Only with the `messages` option. */

import pTimeout from 'p-timeout'
import { eofTimeoutMs } from '../../../../parent/kids/output-pipe.js'
import type { KidResource } from '../../../../parent/kids/spawn/kid-resource.js'
import { type OpenPipe, openPipePair } from '../../../../parent/kids/spawn/pipes.js'
import { environmentNames as names } from '../../../../protocol/limits.js'
import { close, setNonBlocking } from '../../../../system/descriptors.js'
import { Channel, type ChannelOptions } from '../ipc/channel.js'
import type { ChannelError } from '../ipc/errors.js'

/**
 * How long to keep reading a dead kid's remaining messages, if the program consumes them slowly.
 */
const maxReadAfterExitMs = 10_000

/**
 * Opens both pipes with `openPipePair`. `onConnect` receives the channel once the kid has its ends.
 * If the kid sends malformed data, `onMalformed` receives a description.
 */
export function openMessagePipes(
  openPipe: OpenPipe,
  onConnect: (channel: Channel) => void,
  onMalformed: (detail: string) => void,
  limits?: ChannelOptions,
): KidResource {
  const { toKid, toParent } = openPipePair(openPipe)
  const kidFds = [toKid.readFd, toParent.writeFd]
  const parentFds = { in: toParent.readFd, out: toKid.writeFd }
  // A kid must never block on its parent.
  for (const fd of kidFds) setNonBlocking(fd, true)
  let channel: Channel | undefined
  let hasExited = false
  return {
    fds: { messagesInFd: toKid.readFd, messagesOutFd: toParent.writeFd },
    // Kids in other languages learn the descriptors only from these variables.
    env: (toKidFd) => ({
      [names.messagesInFd]: String(toKidFd(toKid.readFd)),
      [names.messagesOutFd]: String(toKidFd(toParent.writeFd)),
    }),
    start() {
      for (const fd of kidFds) close(fd)
      channel = new Channel(parentFds, limits)
      channel.closed.catch(({ code, message }: ChannelError) => {
        // A dying kid may leave half a message.
        if (code === 'MALFORMED' && !hasExited) onMalformed(message)
      })
      onConnect(channel)
    },
    onSpawnFailed() {
      for (const fd of [...kidFds, parentFds.in, parentFds.out]) close(fd)
    },
    stopReading: () => channel?.destroy(),
    /** Resolves when the kid's last messages have been read, or no more arrive. Never rejects. */
    async end() {
      hasExited = true
      if (channel === undefined) return
      const isClosed = channel.closed.catch(() => {}).then(() => true)
      const receivedCount = () => channel?.traffic.received.messages ?? 0
      const deadline = performance.now() + maxReadAfterExitMs
      for (let countBefore = -1; receivedCount() > countBefore && performance.now() < deadline; ) {
        countBefore = receivedCount()
        if (await pTimeout(isClosed, { milliseconds: eofTimeoutMs, fallback: () => false })) return
      }
      channel.destroy()
    },
  }
}
