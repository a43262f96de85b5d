/** Adapts this kid to an app that imports preforkd/http or preforkd/scgi from another release. */

import type { Socket } from 'node:net'
import { canPark } from '../close-reason.js'
import type { ConnectionActivity, ResponseKind, Slot, Work } from '../contract.js'
import type { SlotV2 } from './slot-v2.js'

/** On a TLS socket: the accepted socket under it. */
const acceptedSocketKey = Symbol.for('preforkd.accepted')

/** The socket that the kid accepted. The first release's preforkd/http wraps it in another one. */
export function acceptedSocketOf(socket: Socket): Socket {
  return (socket as { [acceptedSocketKey]?: Socket })[acceptedSocketKey] ?? socket
}

/** Offers a slot as version 2. */
export class SlotV2Adapter implements SlotV2 {
  isAtWork: SlotV2['isAtWork']
  worksOn: SlotV2['worksOn']
  responseKind: SlotV2['responseKind']
  readonly #slot: Slot

  constructor(slot: Slot) {
    this.#slot = slot
    slot.activity ??= new SlotV2Activity(this)
  }

  ask(work: Work): void {
    this.#slot.acquire(work)
  }

  end(work?: Work): void {
    this.#slot.release(work)
  }

  get isDetached(): boolean {
    return this.#slot.isDetached
  }

  get isAdopted(): boolean {
    return this.#slot.isAdopted
  }

  clientGone(): void {
    this.#slot.clientGone()
  }

  checkClient(work: Work, now: number): void {
    this.#slot.checkClient(work, now)
  }

  countAbandoned(work: Work): void {
    this.#slot.countAbandoned(work)
  }

  clientClosed(work: Work): boolean {
    return this.#slot.clientClosed(work)
  }

  get tellsOfEnd(): boolean {
    return this.#slot.isGoneSignalUsed
  }

  cut(): void {
    this.#slot.markCut()
  }

  get shouldEnd(): boolean {
    return !canPark(this.#slot)
  }

  takeRebalance(): boolean {
    const { parking } = this.#slot
    if (!parking.isRebalancing) return false
    parking.onRebalanced()
    return true
  }

  waitedAt(now: number): number {
    return this.#slot.measureWaitMs(now)
  }

  get mostKids(): number {
    return this.#slot.parking.maxKids
  }

  get isNear(): boolean {
    return this.#slot.peerKind === 'local'
  }

  get usesProxyProtocol(): boolean {
    return this.#slot.peerKind === 'proxyProtocol'
  }

  onUnpark(listener: () => void): void {
    this.#slot.parking.onUnpark(listener)
  }

  onCrowd(listener: (excess: number) => void): void {
    this.#slot.parking.onExcess(listener)
  }

  onDrainPoll(listener: () => void): void {
    this.#slot.parking.onDrainPoll(listener)
  }

  heldUp(): void {}
}

/** Reads the callbacks that the app's copy sets on its slot. */
class SlotV2Activity implements ConnectionActivity {
  readonly #slot: SlotV2

  constructor(slot: SlotV2) {
    this.#slot = slot
  }

  get isSequential(): boolean {
    return this.#slot.isAtWork !== undefined
  }

  isAppWorking(isGraceOver: boolean): boolean {
    const { worksOn, isAtWork } = this.#slot
    if (worksOn !== undefined) return worksOn()
    // Such a copy cannot distinguish an app that is working from one that has leaked the request.
    return !isGraceOver && isAtWork?.() === true
  }

  onLeak(): void {}

  responseKind(): ResponseKind | undefined {
    return this.#slot.responseKind?.()
  }
}
