/** A slot for the tests of protocols, which replace the members that they care about. */

import type { Parking, Slot } from '../../../../src/kid/runtime/contract.js'

export type SlotMembers = Partial<Omit<Slot, 'parking'>> & { readonly parking?: Partial<Parking> }

const ignore = () => {}

/** By default, a remote client's work starts at once, and the kid has room to park it. */
export function createFakeSlot({ parking = {}, ...members }: SlotMembers = {}): Slot {
  const defaultParking: Parking = {
    isDraining: false,
    isRebalancing: false,
    isStopping: false,
    isNearParkedLimit: false,
    isOverfull: false,
    isPastStallDeadline: false,
    isPastLingerDeadline: false,
    isPastInputDeadline: false,
    isPastGraceDeadline: false,
    hasNoTimeForRequests: false,
    maxKids: 1,
    countLeftToKernel: ignore,
    onRebalanced: ignore,
    countClose: ignore,
    onUnpark: ignore,
    onExcess: ignore,
    onDrainPoll: ignore,
  }
  return {
    acquire(work) {
      work.state = 'runs'
      work.begin()
    },
    release(work) {
      if (work !== undefined) work.state = 'over'
    },
    activity: undefined,
    // This copies getters as getters.
    parking: Object.defineProperties(defaultParking, Object.getOwnPropertyDescriptors(parking)),
    isDetached: false,
    isAdopted: false,
    peerKind: 'remote',
    isGoneSignalUsed: false,
    clientGone: ignore,
    markCut: ignore,
    checkClient: ignore,
    countAbandoned: ignore,
    claimLargeBuffer: () => true,
    clientClosed: () => false,
    measureWaitMs: () => 0,
    ...members,
  }
}

/** Returns a function that adds a drain to `parking`. It starts with `signal`, and polls at 10 Hz. */
export function drainsOn(signal: AbortSignal): (parking: Partial<Parking>) => Partial<Parking> {
  const listeners = new Set<() => void>()
  const poll = () => {
    for (const listener of listeners) listener()
  }
  signal.addEventListener('abort', () => setInterval(poll, 100).unref())
  return (parking) =>
    Object.defineProperties(parking, {
      isDraining: { get: () => signal.aborted },
      onDrainPoll: { value: (listener: () => void) => listeners.add(listener) },
    })
}
