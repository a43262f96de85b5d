/** Runs a plan: clients arrive, faults are injected, the server settles, and finally it stops. */

import type { CoreSettings } from '../../../src/core/settings.js'
import type {
  HandlerPhase,
  SimulatedClient,
  SimulatedRequest,
} from '../../../src/tools/simulate/client.js'
import { tickMs } from '../../../src/tools/simulate/clock.js'
import type { SimulatedParent } from '../../../src/tools/simulate/parent.js'
import { SimulatedServer } from '../../../src/tools/simulate/server.js'
import { type CheckOptions, Checks, zeroFateCounts } from './checks.js'
import { normalConditions, type Simulation, scheduleFault } from './faults.js'
import { Jitter } from './jitter.js'
import {
  isRandomApp,
  type Plan,
  randomFailures,
  randomKidSettings,
  randomSettings,
} from './plan.js'
import { Random } from './random.js'

/**
 * How long clients may wait without any being served, after the faults have ended. A stopped kid or
 * a restart backoff may take half of this, and a dozen slow starts on one CPU take longer.
 */
const maxStallMs = { usually: 80_000, ifStartsAreSlow: 300_000 }

export interface SimulationResult {
  readonly faults: string[]
  readonly connections: number
  readonly events: number
  readonly trace: string[]
  readonly server: SimulatedServer
}

const never = Number.POSITIVE_INFINITY

/** A server whose kids have skewed clocks and get partial reads. */
class JitteryServer extends SimulatedServer {
  jitter: Jitter | undefined

  override spawn(number: number): void {
    super.spawn(number)
    const { jitter } = this
    const world = this.kids.get(number)?.io
    if (world === undefined || jitter === undefined) return
    const { commandPipe } = world
    const originalRead = world.read.bind(world)
    world.now = () => jitter.clockOf(number, this.now + world.blockedMs)
    world.read = (fd, buffer) => {
      commandPipe.maxReadBytes = jitter.read(commandPipe.bufferedText)
      return originalRead(fd, buffer)
    }
  }
}

export function runSimulation(plan: Plan, options: CheckOptions = {}): SimulationResult {
  const settings = randomSettings(plan.seed)
  const conditions = { ...normalConditions, failing: new Map(), misbehaving: new Set<number>() }
  const random = new Random(plan.seed, 'kernel')
  const kidSettings = settings.sendsPressureNotices ? randomKidSettings(plan.seed) : {}
  const timerRandom = new Random(plan.seed, 'timers')
  const fates = { ...zeroFateCounts }
  const checks = new Checks(plan, conditions.misbehaving, options)
  const jitter = new Jitter(timerRandom)
  const server: JitteryServer = new JitteryServer(settings, {
    cores: new Random(plan.seed, 'cores').pick([1, 2, 4, 8]),
    startupCpuMs: () => conditions.load,
    acceptError: (kid, listener) => {
      checks.checkBacklog(listener)
      const own = conditions.failing.get(kid)
      if (own !== undefined) return own
      const { code = '', percent = 0 } = conditions.acceptFails ?? {}
      return random.chance(percent) ? code : undefined
    },
    onConnectionEnded: (client, fate) => {
      fates[fate]++
      if (fate === 'shed') checks.checkShed(client)
    },
    backendDelayMs: () => Math.max(0, conditions.heldUntil - server.now),
    shouldRequestFail: randomFailures(plan.seed),
    onConnectionCut: checks.cut,
    kidSettings,
    isUnbounded: isRandomApp(plan.seed, settings),
    timerDriftMs: () => jitter.slip(),
    stall: () => (timerRandom.upTo(settings.isSequential ? 9 : 299) === 0 ? 60 : 0),
    step: checks.step,
  })
  checks.server = server
  server.jitter = jitter
  server.parentProcess.maxReadBytes = () =>
    timerRandom.pick([never, never, timerRandom.between(1, 30)])
  const simulation: Simulation = { server, conditions, isOver: false }
  for (const fault of plan.faults) scheduleFault(fault, simulation, new Random(plan.seed, fault))
  const load = new LoadGenerator(plan, settings, simulation)
  load.begin()
  const runUntil = (isDone: () => boolean, maxMs: number) => {
    const end = server.now + maxMs
    while (!isDone() && server.now < end && checks.faults.length === 0 && server.clock.runNext()) {
      checks.afterEvent()
    }
  }
  const isOver = () => server.parent.state.phase === 'stopped'
  const endRandom = new Random(plan.seed, 'end')
  // Some simulations stop while clients are still arriving and faults are still active.
  const isSudden = endRandom.chance(30)
  const arrivalMs = isSudden ? endRandom.upTo(plan.durationMs / 20) : plan.durationMs
  runUntil(() => isOver() || load.isOver, arrivalMs)
  simulation.isOver = true
  // If all kids wrongly report an empty backlog, the parent cannot detect it, so end that fault.
  conditions.failing.clear()
  server.machine.continueProcess(server.parentProcess)
  for (
    let answeredBefore = -1;
    !isSudden && answeredBefore < server.service.answeredCount && !checks.isCalm();
  ) {
    answeredBefore = server.service.answeredCount
    const areSlow = plan.faults.includes('kids start slowly')
    const maxMs = maxStallMs[areSlow ? 'ifStartsAreSlow' : 'usually']
    runUntil(() => isOver() || checks.isCalm(), maxMs)
  }
  // Any other fault ends the run before its clients are served.
  if (checks.faults.length === 0 && !isSudden && !isOver() && !checks.isCalm()) {
    checks.faults.push('not everyone was served in the end')
  }
  if (checks.faults.length === 0) {
    stopServer(server.parent, endRandom.pick(['stop', 'quit', 'hand over']))
    runUntil(isOver, settings.stopTimeout + 4_000)
    if (!isOver()) checks.faults.push('a stop has not ended within its time')
  }
  checks.checkAll()
  if (checks.faults.length === 0) checks.checkCounters(fates)
  const { connectedClientCount, clock } = server
  const { faults, trace } = checks
  return { faults, connections: connectedClientCount, events: clock.executedCount, trace, server }
}

function stopServer(parent: SimulatedParent, mode: 'stop' | 'quit' | 'hand over'): void {
  if (mode === 'hand over') parent.dispatch({ type: 'handOver' })
  else parent.stop(mode === 'stop')
}

/** Generates the clients of a simulation. */
class LoadGenerator {
  isOver = false
  readonly #random: Random
  #remainingClients: number
  readonly #isBusy: boolean
  readonly #arrivalGap: number

  constructor(
    readonly plan: Plan,
    readonly settings: CoreSettings,
    readonly simulation: Simulation,
  ) {
    this.#random = new Random(plan.seed, 'clients')
    this.#remainingClients = plan.clients
    this.#isBusy = this.#random.chance(30)
    const totalSlots = Math.max(1, settings.minKids || settings.maxKids) * settings.slots
    // In microseconds. A request occupies a slot for 2 ms on average.
    this.#arrivalGap = Math.ceil(((this.#isBusy ? 1_700 : 4_000) * 1.3) / totalSlots)
  }

  begin(): void {
    const { server, conditions } = this.simulation
    if (this.#remainingClients <= 0 || server.now > this.plan.durationMs) {
      this.isOver = true
      return
    }
    // Occasionally pause the arrivals, so that there is time for more faults.
    const pauseMs = this.#random.chance(5) ? this.#random.upTo(2_000) : 0
    server.clock.schedule(pauseMs + this.#random.upTo(2 * this.#arrivalGap) * tickMs, () => {
      for (let i = 0; i < conditions.burst && this.#remainingClients > 0; i++) {
        this.#remainingClients--
        const listener = this.#random.upTo(this.settings.isBacklogLengthKnown.length - 1)
        const isImpatient = this.#random.chance(conditions.impatient)
        const client = server.connect(listener, this.#randomRequests(isImpatient))
        if (client !== undefined && isImpatient) this.#scheduleDisconnect(client)
      }
      this.begin()
    })
  }

  #scheduleDisconnect(client: SimulatedClient): void {
    this.simulation.server.clock.schedule(this.#random.upTo(20), () => {
      client.hasDisconnected = true
    })
  }

  #randomHandlerPhases(isLong: boolean): HandlerPhase[] {
    const computePhase: HandlerPhase = {
      kind: 'compute',
      durationMs: this.#random.upTo(200) * tickMs,
    }
    if (this.#random.chance(this.settings.isSequential ? 50 : 5)) return []
    // A long wait exceeds connectionTimeout, if there is one.
    const wait = isLong ? 5_000 : this.#random.pick([0, 0, 1, 1, 2, 10])
    return wait === 0 ? [computePhase] : [computePhase, { kind: 'wait', durationMs: wait }]
  }

  /** Impatient clients get long requests far more often. */
  #randomRequests(isImpatient: boolean): SimulatedRequest[] {
    const random = this.#random
    const count = this.settings.sendsPressureNotices ? random.pick([1, 1, 2, 5]) : 1
    return Array.from({ length: count }, () => ({
      delayMs: random.chance(this.simulation.conditions.slow)
        ? random.upTo(3_000)
        : random.pick([0, 0, 1, 30]),
      handlerPhases: this.#randomHandlerPhases(random.upTo(999) < (isImpatient ? 500 : 3)),
      ...(!this.settings.isSequential &&
        random.chance(2) && { detachedForMs: random.pick([random.upTo(500), 600_000]) }),
      isConcurrent: this.settings.sendsPressureNotices && random.chance(10),
    }))
  }
}
