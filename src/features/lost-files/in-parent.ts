/** Replaces Unix sockets whose files have gone. Without a file, no client finds them. */

import { setTimeout as delay } from 'node:timers/promises'
import { reasonOf } from '../../errors.js'
import { formatListenAddress } from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'
import { attachToServers } from '../../parent/server/preforker.js'
import { closeListener, type Listener, waiting } from '../../system/sockets/listeners.js'
import { openListener } from '../../system/sockets/new-listener.js'
import { isThere, linkBack } from '../../system/sockets/socket-file.js'
import { succeed } from './system/successor.js'

/** How often to look whether the last connections at an old socket were accepted, in milliseconds. */
const pause = 20

/*
 * Somebody has removed the file, or the directory with it. The socket goes on, and so do its connections, but nobody finds it.
 * Only kids that start later can have a new socket. So during a reload new kids get it (`successor`), and when the last old
 * kid leaves, the parent watches it in place of the old one.
 */
attachToServers((server) => {
  /** How many looks in a row have missed the file of a listener. */
  const missed = new Map<Listener, number>()

  /** A listener that the parent has closed has no file any more, and needs none. */
  const lost = () =>
    server.sockets.filter(
      ({ file }, number) =>
        file !== undefined && server.parent?.state.listeners[number]?.open && !isThere(file),
    )

  /**
   * Settles when the kids have accepted everything that waits at the sockets without a file. No further client comes there.
   * Gives up after `stopTimeout`.
   */
  const emptied = async ({ stopTimeout }: Options) => {
    const deadline = performance.now() + stopTimeout
    const isBusy = () => lost().some((listener) => waiting(listener) > 0)
    while (isBusy() && performance.now() < deadline) await delay(pause)
  }

  /** Opens new sockets for the kids that the reload starts. If one cannot be opened, the log says why. */
  const replace = async ({ backlog }: Options) => {
    for (const listener of lost()) {
      try {
        listener.successor = await openListener(listener.address, backlog)
      } catch (error) {
        server.log.error(reasonOf(error))
      }
    }
  }

  const close = () => {
    for (const listener of server.sockets) {
      if (listener.successor !== undefined) closeListener(listener.successor)
      listener.successor = undefined
    }
  }

  return {
    prepare(what, options) {
      if (lost().length === 0) return undefined
      return what === 'upgrade' ? emptied(options) : emptied(options).then(() => replace(options))
    },
    /** The parent uses the new sockets, or, if the reload has failed, closes them. */
    reloaded(hasSucceeded) {
      for (const [number, listener] of hasSucceeded ? server.sockets.entries() : []) {
        if (listener.successor === undefined) continue
        server.parent?.actions.whileUnwatched(number, () => succeed(listener))
        // The new file may go too, even before the next look.
        missed.delete(listener)
        server.log.info(`listens at ${formatListenAddress(listener.address)} again`)
      }
      close()
    },
    /** The program of the kid may have removed the file of its socket. */
    ended() {
      for (const { file } of lost()) if (file !== undefined) linkBack(file)
    },
    look() {
      const found = lost()
      for (const listener of missed.keys()) if (!found.includes(listener)) missed.delete(listener)
      for (const listener of found) {
        const times = (missed.get(listener) ?? 0) + 1
        missed.set(listener, times)
        // Another server may be about to take the path over, so nothing is done before the second look.
        const { file } = listener
        if (times === 1 || file === undefined || linkBack(file) || times > 2) continue
        const address = formatListenAddress(listener.address)
        server.log.error(
          `the file of ${address} has gone, so no client can connect: reload to recreate it`,
        )
      }
    },
    close,
  }
})
