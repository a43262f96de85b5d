/** Reports refused connections to the parent, which counts and logs them. Never waits. */

import { setCloseOnExec, setNonBlocking, writeText } from '../../../../system/descriptors.js'
import { formatRefusals, type RefusalReason, type Refusals } from '../refusals.js'

const retryIntervalMs = 100

export class RefusalPipe {
  readonly #fd: number
  /** What did not fit into the pipe. */
  readonly #unsent = new Map<RefusalReason, Refusals>()
  #retryTimer: NodeJS.Timeout | undefined

  constructor(fd: number) {
    this.#fd = fd
    setCloseOnExec(fd)
    setNonBlocking(fd, true)
  }

  report(reason: RefusalReason, client: string): void {
    const count = (this.#unsent.get(reason)?.count ?? 0) + 1
    this.#unsent.set(reason, { reason, count, client })
    if (this.#retryTimer === undefined) this.flush()
  }

  flush(): void {
    clearTimeout(this.#retryTimer)
    for (const [reason, refusals] of this.#unsent)
      if (writeText(this.#fd, formatRefusals(refusals)) > 0) this.#unsent.delete(reason)
    // The pipe is full. Any other error means that the parent has died, and this kid exits too.
    this.#retryTimer =
      this.#unsent.size === 0 ? undefined : setTimeout(() => this.flush(), retryIntervalMs).unref()
  }
}
