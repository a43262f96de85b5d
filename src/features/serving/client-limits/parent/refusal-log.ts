/** Counts refused connections, and logs them at a bounded rate. */

import { pluralize } from '../../../../common/format.js'
import type { EventLogger } from '../../../../common/log-events.js'
import type { RefusalReason, Refusals } from '../../../../protocol/notifications.js'

/** The first refusal is logged at once. Those that follow are summed up over this time. */
const logIntervalMs = 10_000

const explanations: Readonly<Record<RefusalReason, string>> = {
  allowFrom: 'not in allowFrom',
  maxPerClient: 'over maxPerClient',
}

export class RefusalLog {
  /** Since this parent started. */
  readonly totals: Record<RefusalReason, number> = { allowFrom: 0, maxPerClient: 0 }
  readonly #server: { readonly log: EventLogger }
  readonly #unlogged = new Map<RefusalReason, Refusals>()
  readonly #loggedAt = new Map<RefusalReason, number>()

  constructor(server: { readonly log: EventLogger }) {
    this.#server = server
  }

  add({ reason, count, client }: Refusals): void {
    this.totals[reason] += count
    const earlierCount = this.#unlogged.get(reason)?.count ?? 0
    this.#unlogged.set(reason, { reason, count: earlierCount + count, client })
  }

  /** Logs the lines that are due, or with `isLast` all of them. */
  flush(isLast = false): void {
    for (const { reason, count, client } of this.#unlogged.values()) {
      const now = performance.now()
      const loggedAt = this.#loggedAt.get(reason) ?? Number.NEGATIVE_INFINITY
      if (!isLast && now - loggedAt < logIntervalMs) continue
      this.#loggedAt.set(reason, now)
      this.#unlogged.delete(reason)
      this.#server.log.warn(
        { event: 'connections.refused', reason, count, client },
        `refused ${pluralize(count, 'connection')}: ${explanations[reason]}; the last came from ${client}`,
      )
    }
  }
}
