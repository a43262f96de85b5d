/** The kid's end of its notification pipe. See parent/kids/notification-pipe.ts. */

import type { KidSettings } from '../../protocol/kid-settings.js'
import {
  formatNotification,
  type KidNotification,
  maxNotificationBytes,
} from '../../protocol/notifications.js'
import { isWritable, setCloseOnExec, write } from '../../system/descriptors.js'
import { errnoName } from '../../system/errno.js'

type PipeSettings = Pick<KidSettings, 'notificationFd' | 'notificationTypes'>

export class NotificationWriter {
  readonly #settings: PipeSettings

  constructor(settings: PipeSettings) {
    this.#settings = settings
    if (settings.notificationFd !== undefined) setCloseOnExec(settings.notificationFd)
  }

  /**
   * Writes synchronously, so that the notification survives a crash or an endless loop. Blocks
   * while the pipe is full, as for a status. Does nothing if the parent has no handler for the
   * type, or would reject the line as too long.
   */
  send(notification: KidNotification): void {
    const { notificationFd: fd, notificationTypes } = this.#settings
    if (fd === undefined || !notificationTypes?.includes(notification.type)) return
    let bytes = Buffer.from(formatNotification(notification))
    if (bytes.length > maxNotificationBytes) return
    while (bytes.length > 0) {
      const result = write(fd, bytes)
      if (result >= 0) bytes = bytes.subarray(result)
      // EPIPE: the parent has died, which the command pipe reports too.
      else if (errnoName(result) !== 'EINTR') return
    }
  }

  /**
   * For a short notification that clients can cause at any rate. Returns false instead of blocking.
   */
  trySend(notification: KidNotification): boolean {
    const fd = this.#settings.notificationFd
    if (fd !== undefined && !isWritable(fd)) return false
    this.send(notification)
    return true
  }
}
