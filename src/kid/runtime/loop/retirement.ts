/** Answers `retire`, with which the parent asks whether a kid can leave without cutting anything. */

import { drainGraceMs } from '../../../options/request-limits.js'
import { FIRST_REQUEST_TIMEOUT_MS } from '../../../protocol/first-request.js'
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
  #firstRequestTimer: object | undefined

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
      this.#drainIfNoJobIsExpected()
      return
    }
    if (this.#isCheckingWork || !this.#isUnused) return
    // A client may arrive during the check.
    if (kid.service?.isWorking && ((await this.#checkWork()) || !this.#isUnused)) return
    kid.announceAndDrain('drain', RETIRING)
    kid.connections.parking.closeAllIdle()
  }

  /** A new connection's request is probably on its way. A browser's spare may never be used. */
  #drainIfNoJobIsExpected(): void {
    const { io, hasJob, newestUnusedAgeMs } = this.#kid.connections
    io.clearTimeout(this.#firstRequestTimer)
    if (hasJob) return
    const waitMs = FIRST_REQUEST_TIMEOUT_MS - newestUnusedAgeMs
    if (waitMs <= 0) this.#kid.announceAndDrain('drain', RETIRING)
    else
      this.#firstRequestTimer = io.setTimeout(() => this.#drainIfNoJobIsExpected(), waitMs).unref()
  }

  /**
   * The connections get their `drainGrace` before the drain instead of during it, where a request
   * that begins on one of them would have a deadline.
   */
  get #isUnused(): boolean {
    const { connections } = this.#kid
    return connections.areAllIdleKeepAlive(drainGraceMs(connections.settings))
  }

  /** If the check fails, the kid stays: that costs memory for an hour, but no job. */
  async #checkWork(): Promise<boolean> {
    this.#isCheckingWork = true
    const isWorking = await this.#kid.service?.isWorking?.().catch(() => true)
    this.#isCheckingWork = false
    return isWorking === true
  }
}
