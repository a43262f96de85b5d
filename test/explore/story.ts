/** Runs a plan: clients arrive, faults are injected, the server settles, and finally it stops. */

import type { CoreSettings } from '../../src/core/settings.js'
import type { Client, Part, Request } from '../../src/tools/simulate/client.js'
import { tick } from '../../src/tools/simulate/clock.js'
import type { Parent } from '../../src/tools/simulate/parent.js'
import { Server } from '../../src/tools/simulate/server.js'
import { Checks, type How, noFates } from './checks.js'
import { begin, fair, type Story } from './faults.js'
import { ownOf, type Plan, settingsOf } from './plan.js'
import { Random } from './random.js'
import { Unkindness } from './unkindness.js'

/**
 * How long clients may wait without any being served, after the faults have ended. A stopped kid or
 * a restart backoff may take half of this, and a dozen slow starts on one CPU take longer.
 */
const longestLull = { usually: 80_000, ifStartsAreSlow: 300_000 }

export interface Outcome {
  readonly faults: string[]
  readonly connections: number
  readonly events: number
  readonly trace: string[]
  readonly server: Server
}

const never = Number.POSITIVE_INFINITY

/** A server whose kids have skewed clocks and get partial reads. */
class UnkindServer extends Server {
  unkindness: Unkindness | undefined

  override spawn(number: number): void {
    super.spawn(number)
    const { unkindness } = this
    const world = this.kids.get(number)?.world
    if (world === undefined || unkindness === undefined) return
    const { orders } = world
    const read = world.read.bind(world)
    world.now = () => unkindness.clockOf(number, this.now + world.spent)
    world.read = (fd, buffer) => {
      orders.piece = unkindness.read(orders.text)
      return read(fd, buffer)
    }
  }
}

export function play(plan: Plan, how: How = {}): Outcome {
  const settings = settingsOf(plan.seed)
  const now = { ...fair, failing: new Map(), guilty: new Set<number>() }
  const random = new Random(plan.seed, 'kernel')
  const own = settings.pressure ? ownOf(plan.seed) : {}
  const timers = new Random(plan.seed, 'timers')
  const fates = { ...noFates }
  const checks = new Checks(plan, now.guilty, how)
  const unkindness = new Unkindness(timers)
  const server: UnkindServer = new UnkindServer(settings, {
    cores: new Random(plan.seed, 'cores').of([1, 2, 4, 8]),
    loads: () => now.load,
    failure: (kid, listener) => {
      checks.lookAtBacklog(listener)
      const own = now.failing.get(kid)
      if (own !== undefined) return own
      const { code = '', percent = 0 } = now.acceptFails ?? {}
      return random.chance(percent) ? code : undefined
    },
    ended: (client, fate) => {
      fates[fate]++
      if (fate === 'shed') checks.shed(client)
    },
    holds: () => Math.max(0, now.heldUntil - server.now),
    cut: checks.cut,
    own,
    slip: () => unkindness.slip(),
    stall: () => (timers.upTo(settings.inTurn ? 9 : 299) === 0 ? 60 : 0),
    step: checks.step,
  })
  checks.server = server
  server.unkindness = unkindness
  server.process.piece = () => timers.of([never, never, timers.between(1, 30)])
  const story: Story = { server, now, isOver: false }
  for (const fault of plan.faults) begin(fault, story, new Random(plan.seed, fault))
  const load = new Load(plan, settings, story)
  load.begin()
  const passes = (enough: () => boolean, most: number) => {
    const end = server.now + most
    while (!enough() && server.now < end && checks.faults.length === 0 && server.clock.pass()) {
      checks.lookAround()
    }
  }
  const isOver = () => server.parent.state.phase === 'stopped'
  const ending = new Random(plan.seed, 'end')
  // Some simulations stop while clients are still arriving and faults are still active.
  const isSudden = ending.chance(30)
  const coming = isSudden ? ending.upTo(plan.lasts / 20) : plan.lasts
  passes(() => isOver() || load.isOver, coming)
  story.isOver = true
  // If all kids wrongly report an empty backlog, the parent cannot detect it, so end that fault.
  now.failing.clear()
  server.machine.continue(server.process)
  for (let before = -1; !isSudden && before < server.service.answered && !checks.isCalm(); ) {
    before = server.service.answered
    const areSlow = plan.faults.includes('kids start slowly')
    const most = longestLull[areSlow ? 'ifStartsAreSlow' : 'usually']
    passes(() => isOver() || checks.isCalm(), most)
  }
  if (!isSudden && !isOver() && !checks.isCalm()) {
    checks.faults.push('not everyone was served in the end')
  }
  if (checks.faults.length === 0) {
    end(server.parent, ending.of(['stop', 'quit', 'hand over']))
    passes(isOver, settings.stopTimeout + 4_000)
    if (!isOver()) checks.faults.push('a stop has not ended within its time')
  }
  checks.lookAtAll()
  if (checks.faults.length === 0) checks.count(fates)
  const { clients, clock } = server
  const { faults, trace } = checks
  return { faults, connections: clients, events: clock.happened, trace, server }
}

function end(parent: Parent, how: 'stop' | 'quit' | 'hand over'): void {
  if (how === 'hand over') parent.tell({ type: 'handOver' })
  else parent.stop(how === 'stop')
}

/** Generates the clients of a simulation. */
class Load {
  isOver = false
  readonly #random: Random
  #left: number
  readonly #isBusy: boolean
  readonly #gap: number

  constructor(
    readonly plan: Plan,
    readonly settings: CoreSettings,
    readonly story: Story,
  ) {
    this.#random = new Random(plan.seed, 'clients')
    this.#left = plan.clients
    this.#isBusy = this.#random.chance(30)
    const places = Math.max(1, settings.leastKids || settings.maxKids) * settings.slots
    // In microseconds. A request occupies a slot for 2 ms on average.
    this.#gap = Math.ceil(((this.#isBusy ? 1_700 : 4_000) * 1.3) / places)
  }

  begin(): void {
    const { server, now } = this.story
    if (this.#left <= 0 || server.now > this.plan.lasts) {
      this.isOver = true
      return
    }
    // Occasionally pause the arrivals, so that there is time for more faults.
    const lull = this.#random.chance(5) ? this.#random.upTo(2_000) : 0
    server.clock.after(lull + this.#random.upTo(2 * this.#gap) * tick, () => {
      for (let i = 0; i < now.burst && this.#left > 0; i++) {
        this.#left--
        const listener = this.#random.upTo(this.settings.depthKnown.length - 1)
        const isImpatient = this.#random.chance(now.impatient)
        const client = server.connect(listener, this.#requests(isImpatient))
        if (client !== undefined && isImpatient) this.#leave(client)
      }
      this.begin()
    })
  }

  #leave(client: Client): void {
    this.story.server.clock.after(this.#random.upTo(20), () => {
      client.isGone = true
    })
  }

  #parts(isLong: boolean): Part[] {
    const computes: Part = { does: 'compute', lasts: this.#random.upTo(200) * tick }
    if (this.#random.chance(this.settings.inTurn ? 50 : 5)) return []
    // A long wait exceeds connectionTimeout, if there is one.
    const wait = isLong ? 5_000 : this.#random.of([0, 0, 1, 1, 2, 10])
    return wait === 0 ? [computes] : [computes, { does: 'wait', lasts: wait }]
  }

  /** Impatient clients get long requests far more often. */
  #requests(isImpatient: boolean): Request[] {
    const random = this.#random
    const count = this.settings.pressure ? random.of([1, 1, 2, 5]) : 1
    return Array.from({ length: count }, () => ({
      after: random.chance(this.story.now.slow) ? random.upTo(3_000) : random.of([0, 0, 1, 30]),
      parts: this.#parts(random.upTo(999) < (isImpatient ? 500 : 3)),
      ...(!this.settings.inTurn &&
        random.chance(2) && { detachedFor: random.of([random.upTo(500), 600_000]) }),
      isBeside: this.settings.pressure && random.chance(10),
    }))
  }
}
