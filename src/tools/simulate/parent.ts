/** A simulated parent. It runs the real parent loop and the real core in a simulated World. */

import type { Effect, Event } from '../../core/events.js'
import { step } from '../../core/round.js'
import type { CoreSettings } from '../../core/settings.js'
import type { State } from '../../core/state.js'
import type { KidNumbers } from '../../parent/kids/spawn/kid-spec.js'
import { AcceptLoop } from '../../parent/loop/accept-loop.js'
import type { ParentEvents } from '../../parent/loop/parent-events.js'
import type { SpawnRequest } from '../../parent/loop/world.js'
import type { Listener } from '../../system/sockets/listeners.js'
import { type Kernel, ParentWorld } from './parent-world.js'

/** The signature of the core's `step`. Tests wrap it to check invariants. */
export type Step = (state: State, event: Event, now: number) => Effect[]

const noop = () => {}
const ignoredEvents: ParentEvents = {
  onEffect: noop,
  spawned: noop,
  ended: noop,
  output: noop,
  paused: noop,
  round: noop,
}

export class Parent extends AcceptLoop {
  readonly simulatedWorld: ParentWorld
  readonly overloadReply = undefined

  constructor(settings: CoreSettings, kernel: Kernel, observedStep: Step = step) {
    const world = new ParentWorld(kernel)
    const listeners = settings.depthKnown.map((depthKnown, fd) => ({ fd, depthKnown }) as Listener)
    super(world, settings, listeners, ignoredEvents)
    this.simulatedWorld = world
    this.step = observedStep
  }

  prepareSpawn(numbers: KidNumbers): SpawnRequest {
    return { kid: { numbers } } as SpawnRequest
  }

  isDebugged(): boolean {
    return false
  }

  /** Runs the check phase of the event loop. Returns whether there were any callbacks. */
  runImmediates(): boolean {
    const callbacks = this.simulatedWorld.immediates
    if (callbacks.length === 0) return false
    this.simulatedWorld.immediates = []
    for (const callback of callbacks) callback()
    return true
  }
}
