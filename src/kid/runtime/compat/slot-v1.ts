/** Offers a slot as version 1, to an app that imports the first release's preforkd/http. */

import { Work } from '../contract.js'
import type { SlotV2 } from './slot-v2.js'

/** On a kid: the version 1 slot of its connection. */
export const slotV1Key = Symbol.for('preforkd.slot')

/** An HTTP/2 request, as the older copy represents it. */
interface LegacyHttp2Request {
  begin(): void
  expire(): void
}

/**
 * The older copy calls `resume` and `park` for HTTP/1, and `beginRequest` and `endRequest` for
 * HTTP/2. `patience` is its name for how long a request may wait, in milliseconds.
 */
export function createSlotV1(slot: SlotV2, patience: number | undefined) {
  const workByRequest = new Map<LegacyHttp2Request | undefined, Work>()
  /** The older copy starts work itself if it need not wait, and times out waiting work itself. */
  const requestSlot = (
    request: LegacyHttp2Request | undefined,
    begin: () => void,
    expire: () => boolean,
  ) => {
    let isQueued = false
    const existingWork = workByRequest.get(request)
    if (existingWork?.state === 'runs') return true
    const work = new Work(
      () => isQueued && begin(),
      (hasSlot) => hasSlot && expire(),
    )
    workByRequest.set(request, work)
    slot.ask(work)
    isQueued = true
    return work.state !== 'waits'
  }
  const parkConnection = () => slot.end(workByRequest.get(undefined))
  const adapter = {
    patience,
    /** Set by the older copy. Responds to a request that has held its slot for too long. */
    refuse: undefined as (() => boolean) | undefined,
    resume: (begin: () => void) => requestSlot(undefined, begin, () => adapter.refuse?.() === true),
    park: parkConnection,
    giveUp: parkConnection,
    beginRequest(request: LegacyHttp2Request) {
      const expireRequest = () => {
        request.expire()
        return true
      }
      return requestSlot(request, () => request.begin(), expireRequest)
    },
    endRequest(request: LegacyHttp2Request) {
      const work = workByRequest.get(request)
      workByRequest.delete(request)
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
  return adapter
}
