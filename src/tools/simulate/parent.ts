/** A simulated parent. It runs the real parent loop and the real core in a simulated World. */

import type { Effect, Event } from '../../core/events.js'
import { step } from '../../core/round.js'
import type { State } from '../../core/scoreboard.js'
import type { CoreSettings } from '../../core/settings.js'
import type { KidNumbers } from '../../parent/kids/spawn/wanted-kid.js'
import type { ParentEvents } from '../../parent/loop/parent-events.js'
import { Rounds } from '../../parent/loop/rounds.js'
import type { Wanted } from '../../parent/loop/world.js'
import type { Listener } from '../../system/sockets/listeners.js'
import { type Kernel, ParentWorld } from './parent-world.js'

/** The signature of the core's `step`. Tests wrap it to check invariants. */
export type Step = (state: State, event: Event, now: number) => Effect[]

const nobody = () => {}
const unheard: ParentEvents = {
  ...{ news: nobody, spawned: nobody, ended: nobody, output: nobody, paused: nobody },
  round: nobody,
}

export class Parent extends Rounds {
  readonly around: ParentWorld
  readonly overloadReply = undefined

  constructor(settings: CoreSettings, kernel: Kernel, observed: Step = step) {
    const world = new ParentWorld(kernel)
    const listeners = settings.depthKnown.map((depthKnown, fd) => ({ fd, depthKnown }) as Listener)
    super(world, settings, listeners, unheard)
    this.around = world
    this.step = observed
  }

  wanted(numbers: KidNumbers): Wanted {
    return { kid: { numbers } } as Wanted
  }

  isDebugged(): boolean {
    return false
  }

  /** Runs the check phase of the event loop. Returns whether there were any callbacks. */
  check(): boolean {
    const all = this.around.immediates
    if (all.length === 0) return false
    this.around.immediates = []
    for (const act of all) act()
    return true
  }
}
