/** Replaces listener names with fd numbers in the command of a `server`, as Circus does. */

import { UsageError } from '../../../common/errors.js'
import type { Options } from '../../../options/registry.js'
import type { Command } from '../../../options/serve-target.js'
import type { Listener } from '../../../system/sockets/listeners.js'

/**
 * The fd of the first listener in a kid. It cannot be lower, because libuv clears O_NONBLOCK on fds
 * 0 to 2, which would also affect the parent.
 */
export const firstListenerFd = 3

/** `$(preforkd.sockets.web)` or `((preforkd.sockets.web))`, case-insensitive, as in Circus. */
const socketPlaceholderPattern =
  /\$\(preforkd\.sockets\.([^()]*)\)|\(\(preforkd\.sockets\.([^()]*)\)\)/gi

/**
 * Throws UsageError if the command names an unknown listener. Call this before anything is started.
 */
export function checkServerCommand({ serves }: Options, listeners: readonly Listener[]): void {
  if (serves.kind === 'server') expandSocketPlaceholders(serves.command, listeners)
}

/** Whether a command contains a listener placeholder. */
export function hasSocketPlaceholder(command: Command): boolean {
  return [command].flat().some((text) => text.search(socketPlaceholderPattern) >= 0)
}

/**
 * Replaces each listener placeholder in a command with that listener's fd. Throws UsageError for an
 * unknown name.
 */
export function expandSocketPlaceholders(
  command: Command,
  listeners: readonly Listener[],
): Command {
  const replace = (text: string) =>
    text.replace(
      socketPlaceholderPattern,
      (written, name: string | undefined, inner: string | undefined) => {
        const wantedName = (name ?? inner ?? '').toLowerCase()
        const listenerIndex = listeners.findIndex(
          (listener) => listener.name.toLowerCase() === wantedName,
        )
        if (listenerIndex >= 0) return String(firstListenerFd + listenerIndex)
        const knownNames = listeners.map((listener) => listener.name).join(', ')
        throw new UsageError(
          `server refers to ${written}, but the listeners are named ${knownNames}: put NAME= before an address in listen`,
        )
      },
    )
  return typeof command === 'string' ? replace(command) : command.map(replace)
}
