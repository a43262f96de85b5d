/** A simulated parent. It runs the real parent loop and the real core in a simulated World. */

import type { Effect, Event } from '../../core/events.js'
import type { CoreSettings } from '../../core/settings.js'
import type { State } from '../../core/state.js'
import { step } from '../../core/state-machine.js'
import type { KidIdentifiers } from '../../parent/kids/spawn/kid-spec.js'
import { AcceptLoop } from '../../parent/loop/accept-loop.js'
import type { ParentEvents } from '../../parent/loop/parent-events.js'
import type { SpawnRequest } from '../../parent/loop/parent-io.js'
import type { Listener } from '../../system/sockets/listeners.js'
import { type ParentKernel, SimulatedParentIo } from './parent-io.js'

/** The signature of the core's `step`. Tests wrap it to check invariants. */
export type StepFunction = (state: State, event: Event, now: number) => Effect[]

const noop = () => {}
const ignoredEvents: ParentEvents = {
  onEffect: noop,
  onKidSpawned: noop,
  onKidExit: noop,
  onKidOutput: noop,
  onResumedFromPause: noop,
  onTurnEnd: noop,
}

export class SimulatedParent extends AcceptLoop {
  readonly simulatedIo: SimulatedParentIo
  readonly overloadReply = undefined

  constructor(settings: CoreSettings, kernel: ParentKernel, observedStep: StepFunction = step) {
    const io = new SimulatedParentIo(kernel)
    const listeners = settings.isBacklogLengthKnown.map(
      (depthKnown, fd) => ({ fd, depthKnown }) as Listener,
    )
    super(io, settings, listeners, ignoredEvents)
    this.simulatedIo = io
    this.step = observedStep
  }

  prepareSpawn(identifiers: KidIdentifiers): SpawnRequest {
    return { kid: { identifiers } } as SpawnRequest
  }

  mayBeInDebugger(): boolean {
    return false
  }

  /** Runs the check phase of the event loop. Returns whether there were any callbacks. */
  runImmediates(): boolean {
    const callbacks = this.simulatedIo.immediates
    if (callbacks.length === 0) return false
    this.simulatedIo.immediates = []
    for (const callback of callbacks) callback()
    return true
  }
}
