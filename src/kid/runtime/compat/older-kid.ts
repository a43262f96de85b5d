/** Adapts a kid of another release to this copy of preforkd/http or preforkd/scgi. */

import { AbandonedWork, type AppTask } from '../abandoned-work.js'
import {
  type ConnectionActivity,
  type Parking,
  type PeerKind,
  type Slot,
  slotOf,
  type Work,
} from '../contract.js'
import type { Kid } from '../handler/handler.js'
import { type SlotV2, slotV2Key } from './slot-v2.js'

/** Stands in for the poll of the drain, in a kid that has none. */
const drainPollIntervalMs = 100

/** The listeners that have such a stand-in. */
const polledDrainListeners = new WeakSet<() => void>()

/**
 * The slot of the connection that `kid` belongs to, whatever the kid's release. If there is none
 * that this copy can use, as in the first release or in a warm-up, all work starts at once.
 */
export function resolveSlot(kid: Kid): Slot {
  return (
    slotOf(kid) ??
    new OlderKidSlot((kid as { [slotV2Key]?: SlotV2 })[slotV2Key] ?? createUnlimitedSlot(), kid)
  )
}

function createUnlimitedSlot(): SlotV2 {
  const ignore = () => {}
  return {
    ask: (work) => work.begin(),
    end: ignore,
    isDetached: false,
    clientGone: ignore,
    isAtWork: undefined,
    cut: ignore,
    shouldEnd: false,
    onUnpark: ignore,
    onCrowd: ignore,
    heldUp: ignore,
  }
}

class OlderKidSlot implements Slot {
  readonly parking: Parking
  readonly #slot: SlotV2
  #activity: ConnectionActivity | undefined

  constructor(slot: SlotV2, kid: Kid) {
    this.#slot = slot
    this.parking = new OlderKidParking(slot, kid)
  }

  acquire(work: Work): void {
    this.#slot.ask(work)
  }

  release(work?: Work): void {
    this.#slot.end(work)
  }

  get activity(): ConnectionActivity | undefined {
    return this.#activity
  }

  set activity(activity: ConnectionActivity | undefined) {
    this.#activity = activity
    const isAppWorking = activity && createWorkPoll(activity)
    this.#slot.isAtWork = activity?.isSequential ? isAppWorking : undefined
    this.#slot.worksOn = isAppWorking
    this.#slot.responseKind = activity?.responseKind.bind(activity)
  }

  get isDetached(): boolean {
    return this.#slot.isDetached
  }

  get isAdopted(): boolean {
    return this.#slot.isAdopted === true
  }

  get peerKind(): PeerKind {
    if (this.#slot.usesProxyProtocol) return 'proxyProtocol'
    return this.#slot.isNear ? 'local' : 'remote'
  }

  get isGoneSignalUsed(): boolean {
    return this.#slot.tellsOfEnd === true
  }

  clientGone(): void {
    this.#slot.clientGone()
  }

  markCut(): void {
    this.#slot.cut()
  }

  checkClient(work: Work, now: number): void {
    this.#slot.checkClient?.(work, now)
  }

  countAbandoned(work: Work): void {
    this.#slot.countAbandoned?.(work)
  }

  clientClosed(work: Work): boolean {
    return this.#slot.clientClosed?.(work) === true
  }

  measureWaitMs(now: number): number {
    return this.#slot.waitedAt?.(now) ?? 0
  }
}

/** The kid polls this function from the disconnect on, and leaves the grace period to us. */
function createWorkPoll(task: AppTask): () => boolean {
  let work: AbandonedWork | undefined
  return () => {
    if (work === undefined && !task.isAppWorking(false)) return false
    work ??= new AbandonedWork(task)
    work.checkIfFinished()
    return !work.hasEnded
  }
}

/** Such a kid has one flag for several reasons to close a connection, and counts none of them. */
class OlderKidParking implements Parking {
  readonly isStopping = false
  readonly isOverfull = false
  readonly #slot: SlotV2
  readonly #kid: Kid
  /** The kid counts a rebalance as soon as we read it, so remember it until it is carried out. */
  #isRebalancePending = false

  constructor(slot: SlotV2, kid: Kid) {
    this.#slot = slot
    this.#kid = kid
  }

  get isDraining(): boolean {
    return this.#kid.signal.aborted
  }

  get isNearParkedLimit(): boolean {
    return this.#slot.shouldEnd
  }

  get isRebalancing(): boolean {
    this.#isRebalancePending ||= this.#slot.takeRebalance?.() === true
    return this.#isRebalancePending
  }

  get maxKids(): number {
    return this.#slot.mostKids ?? 1
  }

  onRebalanced(): void {
    this.#isRebalancePending = false
  }

  countClose(): void {}

  onUnpark(listener: () => void): void {
    this.#slot.onUnpark(listener)
  }

  onExcess(listener: (excess: number) => void): void {
    this.#slot.onCrowd(listener)
  }

  onDrainPoll(listener: () => void): void {
    if (this.#slot.onDrainPoll !== undefined) this.#slot.onDrainPoll(listener)
    else if (!polledDrainListeners.has(listener)) {
      polledDrainListeners.add(listener)
      const { signal } = this.#kid
      const startPolling = () => setInterval(listener, drainPollIntervalMs).unref()
      if (signal.aborted) startPolling()
      else signal.addEventListener('abort', startPolling, { once: true })
    }
  }
}
