/** Answers `retire`, with which the parent asks whether a kid can leave without cutting anything. */

import { RETIRING } from '../../../protocol/statuses.js'
import type { Connections } from './connections.js'

/** What this needs of its kid. `KidProcess` documents the members. */
interface RetiringKid {
  readonly connections: Connections
  readonly service: { readonly isWorking?: (() => Promise<boolean>) | undefined } | undefined
  announceAndDrain(reason: string, reportedReason: string): void
}

export class Retirement {
  readonly #kid: RetiringKid
  #isRecycled = false
  #isCheckingWork = false

  constructor(kid: RetiringKid) {
    this.#kid = kid
  }

  /** The kid is recycled after its job, so its connections should not bring another. */
  onFinish(): void {
    this.#isRecycled = true
    this.#kid.connections.parking.closeAfterResponses()
  }

  /** Declines by not answering. The parent asks again. */
  async onRetire(): Promise<void> {
    const kid = this.#kid
    if (this.#isRecycled) {
      if (!kid.connections.hasJob) kid.announceAndDrain('drain', RETIRING)
      return
    }
    if (this.#isCheckingWork || !this.#isUnused) return
    // A client may arrive during the check.
    if (kid.service?.isWorking && ((await this.#checkWork()) || !this.#isUnused)) return
    kid.announceAndDrain('drain', RETIRING)
    kid.connections.parking.closeAllIdle()
  }

  /**
   * The connections get their `drainGrace` before the drain instead of during it, where a request
   * that begins on one of them would have a deadline.
   */
  get #isUnused(): boolean {
    const { connections } = this.#kid
    return connections.areAllIdleKeepAlive(connections.settings.drainGrace ?? 0)
  }

  /** If the check fails, the kid stays: that costs memory for an hour, but no job. */
  async #checkWork(): Promise<boolean> {
    this.#isCheckingWork = true
    const isWorking = await this.#kid.service?.isWorking?.().catch(() => true)
    this.#isCheckingWork = false
    return isWorking === true
  }
}
