/** The command of a server that accepts by itself: replaces names of listeners by descriptors, as Circus does. */

import { UsageError } from '../../../errors.js'
import type { Options } from '../../../options/registry.js'
import type { Command } from '../../../options/serves.js'
import type { Listener } from '../../../system/sockets/listeners.js'

/**
 * The first listener's descriptor in a kid. It must not be lower, because libuv clears O_NONBLOCK on 0 to 2, which also
 * affects the parent.
 */
export const firstListener = 3

/** `$(preforkd.sockets.web)` or `((preforkd.sockets.web))`, in upper or lower case, as in Circus. */
const socketName = /\$\(preforkd\.sockets\.([^()]*)\)|\(\(preforkd\.sockets\.([^()]*)\)\)/gi

/** Throws UsageError if the command names an unknown listener. Call this before anything is started. */
export function checkServerCommand({ serves }: Options, listeners: readonly Listener[]): void {
  if (serves.kind === 'server') nameDescriptors(serves.command, listeners)
}

/** Whether a command names a listener. */
export function namesDescriptors(command: Command): boolean {
  return [command].flat().some((text) => text.search(socketName) >= 0)
}

/**
 * Replaces each name of a listener in a command by the listener's descriptor. Throws UsageError if no listener has that
 * name.
 */
export function nameDescriptors(command: Command, listeners: readonly Listener[]): Command {
  const replace = (text: string) =>
    text.replace(socketName, (written, name: string | undefined, inner: string | undefined) => {
      const wanted = (name ?? inner ?? '').toLowerCase()
      const at = listeners.findIndex((listener) => listener.name.toLowerCase() === wanted)
      if (at >= 0) return String(firstListener + at)
      const known = listeners.map((listener) => listener.name).join(', ')
      throw new UsageError(
        `server refers to ${written}, but the listeners are named ${known}: put NAME= before an address in listen`,
      )
    })
  return typeof command === 'string' ? replace(command) : command.map(replace)
}
