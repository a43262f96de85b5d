/**
 * Adapts a `Slot` to its version 1 interface, for apps that import an older preforkd than their kid
 * runs.
 */

import { type Slot, Work } from '../../kid/kernel/contract.js'

/** An HTTP/2 request, as the older copy represents it. */
interface Request {
  begin(): void
  expire(): void
}

/**
 * The older copy calls `resume` and `park` for HTTP/1, and `beginRequest` and `endRequest` for
 * HTTP/2. `patience` is its name for how long a request may wait, in milliseconds.
 */
export function slotOfVersion1(slot: Slot, patience: number | undefined) {
  const works = new Map<Request | undefined, Work>()
  /** The older copy starts work itself if it need not wait, and times out waiting work itself. */
  const ask = (request: Request | undefined, begin: () => void, expire: () => boolean) => {
    let waits = false
    const before = works.get(request)
    if (before?.state === 'runs') return true
    const work = new Work(
      () => waits && begin(),
      (hasSlot) => hasSlot && expire(),
    )
    works.set(request, work)
    slot.ask(work)
    waits = true
    return work.state !== 'waits'
  }
  const park = () => slot.end(works.get(undefined))
  const own = {
    patience,
    /** Set by the older copy. Responds to a request that has held its slot for too long. */
    refuse: undefined as (() => boolean) | undefined,
    resume: (begin: () => void) => ask(undefined, begin, () => own.refuse?.() === true),
    park,
    giveUp: park,
    beginRequest(request: Request) {
      const expire = () => {
        request.expire()
        return true
      }
      return ask(request, () => request.begin(), expire)
    },
    endRequest(request: Request) {
      const work = works.get(request)
      works.delete(request)
      if (work !== undefined) slot.end(work)
    },
    /** No-ops: the kid now detects long-running work itself. */
    stay: () => {},
    heldUp: () => {},
    clientGone: () => slot.clientGone(),
    cut: () => slot.cut(),
    onUnpark: (listener: () => void) => slot.onUnpark(listener),
    onCrowd: (listener: (excess: number) => void) => slot.onCrowd(listener),
    get isDetached() {
      return slot.isDetached
    },
    get shouldEnd() {
      return slot.shouldEnd
    },
    set isAtWork(isAtWork: (() => boolean) | undefined) {
      slot.isAtWork = isAtWork
    },
  }
  return own
}
