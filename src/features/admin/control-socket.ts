/** Opens control sockets, and opens them again if their file is deleted. */

import { existsSync } from 'node:fs'
import { firstLineOfError, ListenError } from '../../common/errors.js'
import type { EventLogger } from '../../common/log-events.js'
import type { ListenAddress } from '../../options/listen-address.js'
import { readPidNamespace } from '../../system/processes/pid-namespace.js'
import { closeListener, type Listener } from '../../system/sockets/listeners.js'
import { openListener } from '../../system/sockets/open-listener.js'
import { withPathLock } from '../../system/sockets/socket-file.js'
import type { Acceptor } from './acceptor.js'
import {
  controlSocketPath,
  makeSocketDirectory,
  ownSocketDirectories,
  removeStaleSockets,
  type SocketKind,
} from './socket-path.js'

/** The listen backlog of each admin address. */
export const adminBacklog = 512

const checkIntervalMs = 1_000

export function controlAddress(path: string): ListenAddress {
  return { kind: 'unix', name: 'control', path, mode: 0o600 }
}

/**
 * Opens this process's socket in each of the user's socket directories, and passes it to `accept`.
 * A directory that cannot be used is skipped and logged.
 */
export async function openDefaultSockets(
  kind: SocketKind,
  accept: (listener: Listener) => Acceptor,
  log: EventLogger,
): Promise<void> {
  const directories = ownSocketDirectories()
  const failures = new Map<string, string>()
  for (const directory of directories) {
    const openAt = async (path: string) => {
      const open = async () => {
        makeSocketDirectory(directory)
        await withPathLock(path, () => removeStaleSockets(directory))
        return openListener(controlAddress(path), adminBacklog)
      }
      reopenWhenDeleted(accept(await open()), path, log, open)
    }
    try {
      await openAt(controlSocketPath(directory, process.pid, kind)).catch((error: Error) => {
        if ((error.cause as NodeJS.ErrnoException | undefined)?.code !== 'EADDRINUSE') throw error
        // A process in another container has the same pid, and shares this directory.
        return openAt(controlSocketPath(directory, process.pid, kind, readPidNamespace('self')))
      })
    } catch (error) {
      if (!(error instanceof ListenError)) throw error
      failures.set(directory, firstLineOfError(error))
    }
  }
  const persistentFailure = failures.get(directories.at(-1) as string)
  if (failures.size === directories.length) {
    const reasons = [...failures.values()].join('; ')
    log.info(
      { event: 'admin.socket_unavailable' },
      `no control socket, so preforkd ctl does not find this server: ${reasons}`,
    )
  } else if (persistentFailure !== undefined && process.geteuid?.() !== 0) {
    // Root's runtime directory does not depend on a session.
    log.info(
      { event: 'admin.socket_session_only' },
      `commands find this server only through XDG_RUNTIME_DIR: ${persistentFailure}`,
    )
  }
}

/** Gives `acceptor` a new socket whenever nothing is at `path`, until the acceptor is closed. */
export function reopenWhenDeleted(
  acceptor: Acceptor,
  path: string,
  log: EventLogger,
  open = () => openListener(controlAddress(path), adminBacklog),
): void {
  let wasMissing = false
  const checkSocketFile = async () => {
    if (acceptor.isClosed) return
    // Wait for a second check: the directory may be in the middle of being deleted.
    if (wasMissing && !existsSync(path)) {
      // After a logout this fails until the next login has created the runtime directory.
      await reopenSocket().catch((error) =>
        log.debug(
          { event: 'admin.socket_recreate_failed' },
          `no control socket yet: ${firstLineOfError(error)}`,
        ),
      )
    }
    wasMissing = !existsSync(path)
    setTimeout(checkSocketFile, checkIntervalMs).unref()
  }
  const reopenSocket = async () => {
    const listener = await open()
    if (acceptor.isClosed) return closeListener(listener)
    acceptor.switchTo(listener)
    log.info(
      { event: 'admin.socket_recreated' },
      `the control socket ${path} was deleted, and has been created again`,
    )
  }
  setTimeout(checkSocketFile, checkIntervalMs).unref()
}
