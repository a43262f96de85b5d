/** Reports refused connections to the parent, which counts and logs them. Never waits. */

import type { NotificationWriter } from '../../../../kid/runtime/notification-writer.js'
import type { RefusalReason, Refusals } from '../../../../protocol/notifications.js'

const retryIntervalMs = 100

export class RefusalReporter {
  readonly #notifications: NotificationWriter
  /** What did not fit into the pipe. */
  readonly #unsent = new Map<RefusalReason, Refusals>()
  #retryTimer: NodeJS.Timeout | undefined

  constructor(notifications: NotificationWriter) {
    this.#notifications = notifications
  }

  report(reason: RefusalReason, client: string): void {
    const count = (this.#unsent.get(reason)?.count ?? 0) + 1
    this.#unsent.set(reason, { reason, count, client })
    if (this.#retryTimer === undefined) this.flush()
  }

  flush(): void {
    clearTimeout(this.#retryTimer)
    for (const [reason, refusals] of this.#unsent)
      if (this.#notifications.trySend({ type: 'connectionsRefused', ...refusals }))
        this.#unsent.delete(reason)
    this.#retryTimer =
      this.#unsent.size === 0 ? undefined : setTimeout(() => this.flush(), retryIntervalMs).unref()
  }
}
