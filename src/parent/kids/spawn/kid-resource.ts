/** What a feature adds to one kid: file descriptors, settings and lifecycle callbacks. */

import type { KidSettings } from '../../../protocol/kid-settings.js'
import type { NotificationOf, NotificationType } from '../../../protocol/notifications.js'

/** Maps an fd of the parent to its number in the kid. */
export type ParentToKidFd = (fd: number) => number

/** The handlers for one kid's notifications, by type. They get only valid ones. */
export type NotificationHandlers = {
  readonly [Type in NotificationType]?: (notification: NotificationOf<Type>) => void
}

/** Created before the kid is spawned. Then either `start` or `onSpawnFailed` is called. */
export interface KidResource {
  /**
   * Pipe ends or files to pass to the kid, in order. Our own kid finds each under its key in the
   * settings.
   */
  readonly fds?: Readonly<Record<string, number>>
  /** Further fds to pass, which have no key in the settings. */
  readonly unnamedFds?: readonly number[]
  /** The kid's stdout, instead of its output pipe. */
  readonly stdoutFd?: number
  /** Node.js flags, for our own kids. */
  readonly nodeFlags?: readonly string[]
  env?(toKidFd: ParentToKidFd): NodeJS.ProcessEnv
  /** Additional settings, for our own kids. */
  settings?(toKidFd: ParentToKidFd): Partial<KidSettings>
  /** One of our own kids gets a notification pipe if any of its resources has these. */
  readonly notificationHandlers?: NotificationHandlers
  /** The kid was spawned, so the parent's copies of its fds can be closed. */
  start?(): void
  /** The kid could not be spawned. Closes everything. */
  onSpawnFailed?(): void
  /** The kid is about to be killed, so anything that it still sends must be ignored. */
  stopReading?(): void
  /** The process is dead, or was given up on. */
  onReaped?(): void
  /**
   * Called after `onReaped`. Settles when all data from the kid is read, or after a short timeout.
   * Never rejects.
   */
  end?(): Promise<void>
  /** Receives each raw chunk of the kid's stderr. */
  scanStderr?(chunk: Buffer): void
  /** Removes machine-readable markers from a line of stderr. */
  stripMarkers?(line: string): string
}
