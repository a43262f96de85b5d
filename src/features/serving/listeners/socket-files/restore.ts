/**
 * Replaces Unix sockets whose files were deleted, because clients cannot connect without the file.
 */

import { setTimeout as delay } from 'node:timers/promises'
import { firstLineOfError } from '../../../../common/errors.js'
import { formatListenAddress } from '../../../../options/listen-address.js'
import type { Options } from '../../../../options/registry.js'
import type { ParentFeature } from '../../../../parent/loop/features.js'
import type { ServerView } from '../../../../parent/server/server-view.js'
import {
  backlogLength,
  closeListener,
  type Listener,
} from '../../../../system/sockets/listeners.js'
import { openListener } from '../../../../system/sockets/open-listener.js'
import {
  addBackupLink,
  isSameFileAtPath,
  restoreFromBackupLink,
} from '../../../../system/sockets/socket-file.js'
import { switchToReplacementSocket } from './system/replacement-socket.js'

/** How often to check whether an old socket's backlog is empty. */
const pollIntervalMs = 20

/*
 * If a socket's file or its directory is deleted, the socket and its connections live on, but no
 * new client can reach it. Only kids that start later can inherit a new socket. So a reload gives
 * the new kids one (`successor`), and when the last old kid drains, the parent switches to it.
 */
export function restoreSocketFiles(server: ServerView): ParentFeature {
  /** For each listener, how many consecutive checks have found its file missing. */
  const missCounts = new Map<Listener, number>()

  /** The open listeners whose file is missing. A closed listener has no file and needs none. */
  const listenersWithoutFile = () =>
    server.allListeners.filter(
      ({ file }, number) =>
        file !== undefined &&
        server.parent?.state.listeners[number]?.open &&
        !isSameFileAtPath(file),
    )

  /**
   * Resolves when the kids have emptied the backlogs of the sockets without a file, which no new
   * client can reach. Gives up after `stopTimeout`.
   */
  const waitForEmptyBacklogs = async ({ stopTimeout }: Options) => {
    const deadline = performance.now() + stopTimeout
    const isBusy = () => listenersWithoutFile().some((listener) => backlogLength(listener) > 0)
    while (isBusy() && performance.now() < deadline) await delay(pollIntervalMs)
  }

  /** Opens new sockets for the kids that the reload will start. Failures are logged. */
  const openReplacementSockets = async ({ backlog }: Options) => {
    for (const listener of listenersWithoutFile()) {
      try {
        const successor = await openListener(listener.address, backlog)
        // An old kid may still delete the file when its app exits.
        if (listener.file?.link !== undefined && successor.file !== undefined)
          successor.file = addBackupLink(successor.file)
        listener.successor = successor
      } catch (error) {
        server.log.error({ event: 'listener.reopen_failed' }, firstLineOfError(error))
      }
    }
  }

  const close = () => {
    for (const listener of server.allListeners) {
      if (listener.successor !== undefined) closeListener(listener.successor)
      listener.successor = undefined
    }
  }

  return {
    prepareChange(operation, options) {
      if (listenersWithoutFile().length === 0) return undefined
      return operation === 'upgrade'
        ? waitForEmptyBacklogs(options)
        : waitForEmptyBacklogs(options).then(() => openReplacementSockets(options))
    },
    /** Switches to the new sockets, or closes them if the reload failed. */
    onReloadEnded(hasSucceeded) {
      for (const [number, listener] of hasSucceeded ? server.allListeners.entries() : []) {
        if (listener.successor === undefined) continue
        server.parent?.whileUnwatched(number, () => switchToReplacementSocket(listener))
        // The new file may be deleted too, even before the next check.
        missCounts.delete(listener)
        server.log.info(
          { event: 'listener.reopened' },
          `listens at ${formatListenAddress(listener.address)} again`,
        )
      }
      close()
    },
    /** A kid's app may have deleted its socket file on exit. */
    onKidExit() {
      for (const { file } of listenersWithoutFile())
        if (file !== undefined) restoreFromBackupLink(file)
    },
    onTick() {
      const filelessListeners = listenersWithoutFile()
      for (const listener of missCounts.keys())
        if (!filelessListeners.includes(listener)) missCounts.delete(listener)
      for (const listener of filelessListeners) {
        const misses = (missCounts.get(listener) ?? 0) + 1
        missCounts.set(listener, misses)
        // Another server may be about to take over the path, so wait for the second check.
        const { file } = listener
        if (misses === 1 || file === undefined || restoreFromBackupLink(file) || misses > 2)
          continue
        const address = formatListenAddress(listener.address)
        server.log.error(
          { event: 'listener.file_missing' },
          `the file of ${address} has gone, so no client can connect: reload to recreate it`,
        )
      }
    },
    close,
  }
}
