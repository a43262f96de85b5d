/** The parent's end of a kid's notification pipe. See protocol/notifications.ts. */

import type { KidSettings } from '../../protocol/kid-settings.js'
import { LineSplitter } from '../../protocol/line-splitter.js'
import {
  type KidNotification,
  maxNotificationBytes,
  type NotificationType,
  parseNotification,
} from '../../protocol/notifications.js'
import { OutputPipe } from './output-pipe.js'
import type { KidResource, NotificationHandlers } from './spawn/kid-resource.js'
import type { OpenPipe } from './spawn/pipes.js'

/** Has no `stopReading`: what a kid has loaded, refused or cut is still true after a kill. */
export class NotificationPipe implements KidResource {
  readonly fds: { readonly notificationFd: number }
  readonly #handlers: readonly NotificationHandlers[]
  readonly #onViolation: (detail: string) => void
  readonly #splitter: LineSplitter
  readonly #pipe: OutputPipe
  #isDelivering = false

  /**
   * Opens the pipe. `onViolation` is called at most once, and nothing is delivered after that.
   * @throws SystemError if the parent is out of file descriptors
   */
  constructor(
    handlers: readonly NotificationHandlers[],
    onViolation: (detail: string) => void,
    openPipe: OpenPipe,
  ) {
    this.#handlers = handlers
    this.#onViolation = onViolation
    const onTooLong = () => this.#reject('is too long')
    this.#splitter = new LineSplitter(this.#onLine, onTooLong, maxNotificationBytes)
    // Bulk mode pauses after each read, which bounds the cost of a flood.
    this.#pipe = new OutputPipe({ onBytes: this.#onBytes, isBulkMode: () => true }, openPipe)
    this.fds = { notificationFd: this.#pipe.kidFd }
  }

  readonly settings = (): Partial<KidSettings> => ({
    notificationTypes: this.#handlers.flatMap(Object.keys) as NotificationType[],
  })

  start(): void {
    this.#pipe.start()
  }

  onSpawnFailed(): void {
    this.#pipe.abandon()
  }

  /**
   * Delivers all that the kid has sent so far. Does nothing if a handler leads to the call, because
   * new lines would overtake those already read.
   */
  readPending(): void {
    if (!this.#isDelivering) this.#pipe.readRest()
  }

  /** Delivers the rest, before the kid's exit is reported. */
  onReaped(): void {
    this.readPending()
    this.#pipe.close()
  }

  readonly #onBytes = (chunk: Buffer): void => {
    this.#isDelivering = true
    try {
      this.#splitter.feed(chunk)
    } finally {
      this.#isDelivering = false
    }
  }

  readonly #onLine = (line: string): void => {
    const notification = parseNotification(Buffer.from(line, 'latin1').toString())
    // Each exception of JSON.parse costs microseconds, so the first one must be the last.
    if (notification === 'malformed') this.#reject('is not JSON')
    // A bad measurement is no reason to kill a kid.
    else if (notification !== 'invalid') this.#deliver(notification)
  }

  #deliver(notification: KidNotification): void {
    for (const handlers of this.#handlers) {
      const handler = handlers[notification.type] as ((each: KidNotification) => void) | undefined
      handler?.(notification)
    }
  }

  #reject(fault: string): void {
    this.#splitter.stop()
    this.#onViolation(`a notification ${fault}`)
  }
}
