/** A TCP server in simulated time, whose clients stay connected and reconnect when they are closed. */

import type { CanaryCheck, Effect, Event } from '../../../src/core/events.js'
import type { Kid } from '../../../src/core/kids/kid-record.js'
import {
  type ConnectionCounts,
  noConnections,
} from '../../../src/core/rollout/connection-evidence.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { ofType, Scenario } from './scenario.js'

const never = Number.POSITIVE_INFINITY

/** What the handler of a release does. By default it serves, and closes its clients in a drain. */
export interface Handler {
  /** It fails the connections that arrive before its kid has been up for this long. */
  readonly failsForMs?: number
  /** How long such a connection stays open first. */
  readonly failsAfterMs?: number
  /** The failure kills the kid. */
  readonly crashes?: boolean
  /** An order blocks its kid until that has been up for this long. */
  readonly isLateForMs?: number
  readonly detaches?: boolean
  readonly ignoresDrain?: boolean
}

export const broken: Handler = { failsForMs: never }

interface Connection {
  readonly kid: Kid
  readonly seq: number
  readonly isPortCheck: boolean
  readonly isDetached: boolean
  /** When it fails or, for a port check, is abandoned. */
  readonly endsAt: number
}

export class PooledSimulation {
  readonly scenario: Scenario
  /** Every effect so far. */
  readonly effects: Effect[] = []
  readonly handlers = new Map<number, Handler>()
  /** How long a client waits before it reconnects. */
  retryMs = 100
  /** While this is set, every release fails every new connection. */
  isOutage = false
  /** Whether a rejection freezes the pool, as after a deploy in place. */
  isInPlace = false
  #connections: Connection[] = []
  #arrivals: { readonly at: number; readonly isPortCheck: boolean }[] = []
  /** For each connection in the backlog, whether it is a port check. */
  readonly #backlog: boolean[] = []
  #counts = { candidate: noConnections, old: noConnections }

  /** Creates a fixed pool whose clients have been connected for a while. */
  constructor(clientCount: number, changes: Partial<CoreSettings> = {}) {
    const { startKids = 3 } = changes
    this.scenario = new Scenario({
      startKids,
      maxKids: startKids,
      slots: 100,
      runsTcpHandler: true,
      hangTimeout: 60_000,
      ...changes,
    })
    this.#settle()
    this.connect(clientCount)
    this.advance(5_000)
  }

  get state() {
    return this.scenario.state
  }

  /** The generation of each kid that is up. */
  get generations(): number[] {
    const upKids = [...this.state.kids.values()].filter(({ stage }) => stage === 'up')
    return upKids.map(({ generation }) => generation)
  }

  /** How many clients are connected to a generation. */
  countClientsOf(generation: number): number {
    return this.#connections.filter(({ kid }) => kid.generation === generation).length
  }

  /** The results of the reloads so far. A failed check is given by its reason. */
  get results(): string[] {
    const endTypes = ['reloaded', 'reloadFailed', 'reloadRefused', 'canaryAborted']
    return this.effects.flatMap((effect) => {
      if (effect.type === 'canaryFailed') return [effect.failure]
      return endTypes.includes(effect.type) ? [effect.type] : []
    })
  }

  /** The kids that a check has drained. */
  get movedKids(): number[] {
    const drains = ofType(this.effects, 'leaving')
    return drains.filter(({ reason }) => reason.includes('reconnect')).map(({ kid }) => kid)
  }

  /** Adds clients, a millisecond apart. */
  connect(count: number): void {
    for (let delayMs = 1; delayMs <= count; delayMs++)
      this.#arrivals.push({ at: this.scenario.now + delayMs, isPortCheck: false })
  }

  /** Adds a port check at each interval of the next minute or two. Each takes 10 ms. */
  schedulePortChecks(intervalMs: number): void {
    for (let delayMs = 1; delayMs < 100_000; delayMs += intervalMs)
      this.#arrivals.push({ at: this.scenario.now + delayMs, isPortCheck: true })
  }

  dispatch(event: Event): void {
    this.#record(this.scenario.dispatch(event))
    this.#settle()
  }

  reload(
    handler: Handler,
    check: CanaryCheck | 'force' = { durationMs: 0 },
    changes: Partial<CoreSettings> = {},
  ): void {
    this.handlers.set(this.state.generations.last + 1, handler)
    this.#counts = { candidate: noConnections, old: noConnections }
    const settings = { ...this.state.settings, ...changes }
    this.dispatch({ type: 'reload', settings, check: check === 'force' ? undefined : check })
  }

  crash(kid: number): void {
    this.#reap(this.scenario.kid(kid))
    this.#settle()
  }

  /** Runs for at most two minutes, until a reload has a result. Returns how long that took. */
  finishReload(): number {
    const { now } = this.scenario
    this.advance(120_000, () => this.state.rollout === undefined)
    return this.scenario.now - now
  }

  /** Advances time. The core gets a turn only if it has asked for one, or something happens. */
  advance(milliseconds: number, isDone = () => false): void {
    const { scenario } = this
    const end = scenario.now + milliseconds
    while (scenario.now < end && !isDone()) {
      const wakeTimes = [
        ...this.#arrivals.map(({ at }) => at),
        ...this.#connections.map(({ endsAt }) => endsAt),
        ...[...this.state.kids.values()].map((kid) => this.#answersOrdersAt(kid)),
      ].filter((at) => at > scenario.now)
      const nextAt = Math.min(end, scenario.nextDeadline(), ...wakeTimes)
      // A long gap between two steps would look like a suspended machine.
      this.state.lastStepAt = scenario.now = Math.max(scenario.now + 1, nextAt)
      this.#deliverArrivals()
      this.#settle()
    }
  }

  #deliverArrivals(): void {
    const { now } = this.scenario
    for (const { isPortCheck } of this.#arrivals.filter(({ at }) => at <= now)) {
      this.#backlog.push(isPortCheck)
      this.#record(this.scenario.arrive())
    }
    this.#arrivals = this.#arrivals.filter(({ at }) => at > now)
  }

  /** Runs turns until no kid has anything left to do. */
  #settle(): void {
    for (let turns = 0; turns < 500; turns++) {
      const effects = this.scenario.turn()
      this.#record(effects)
      const steppedKids = [...this.state.kids.values()].filter((kid) => this.#stepKid(kid))
      if (steppedKids.length === 0 && ofType(effects, 'again').length === 0) return
    }
    throw new Error('the server does not settle')
  }

  /** Lets a kid take one action. Returns false if it has nothing to do. */
  #stepKid(kid: Kid): boolean {
    const { now, state } = this.scenario
    const handler = this.#handlerOf(kid)
    const connections = this.#connections.filter((each) => each.kid === kid)
    const due = connections.find(({ endsAt }) => endsAt <= now)
    if (kid.stage === 'killed') this.#reap(kid)
    else if (kid.stage === 'pending') {
      if (kid.readySlots > 0) return false
      this.#send(kid, `idle ${state.settings.slots} pings`)
      this.#count(kid)
    } else if (due?.isPortCheck) this.#end(due, 'abandoned')
    else if (due !== undefined && handler.crashes) this.#reap(kid)
    else if (due !== undefined) this.#end(due, 'failed')
    else if (kid.stage === 'leaving') {
      if (handler.ignoresDrain && connections.length > 0) return false
      this.#reap(kid)
    } else if (kid.order !== undefined) {
      if (now < this.#answersOrdersAt(kid)) return false
      this.#accept(kid, kid.order)
    } else if (kid.ping !== undefined) this.#send(kid, 'pong')
    else return false
    return true
  }

  #accept(kid: Kid, { seq, count }: { seq: number; count: number }): void {
    const { now } = this.scenario
    const { failsForMs = 0, failsAfterMs = 0, detaches = false } = this.#handlerOf(kid)
    const fails = this.isOutage || now < kid.upAt + failsForMs
    const accepted = this.#backlog.splice(0, count)
    this.#record(this.scenario.answerOrder(kid.number, accepted.length))
    for (const isPortCheck of accepted) {
      const endsAt = now + (isPortCheck ? 10 : fails ? failsAfterMs : never)
      const isDetached = detaches && !isPortCheck
      this.#connections.push({ kid, seq, isPortCheck, isDetached, endsAt })
      if (isDetached) this.#send(kid, `detach ${seq} 1`)
    }
  }

  #end(connection: Connection, outcome: keyof ConnectionCounts): void {
    const { kid, seq, isDetached } = connection
    this.#disconnect(connection)
    this.#send(kid, isDetached ? 'ended 1' : `done ${seq} 1`)
    this.#count(kid, outcome)
  }

  #reap(kid: Kid): void {
    for (const each of this.#connections) if (each.kid === kid) this.#disconnect(each)
    this.#record(this.scenario.reap(kid.number))
  }

  #disconnect(connection: Connection): void {
    this.#connections = this.#connections.filter((each) => each !== connection)
    if (!connection.isPortCheck)
      this.#arrivals.push({ at: this.scenario.now + this.retryMs, isPortCheck: false })
  }

  /** Reports the outcomes during a check, as the parent's sampler does. */
  #count(kid: Kid, outcome?: keyof ConnectionCounts): void {
    const { canary, generation = 0 } = this.state.rollout ?? {}
    if (canary === undefined || kid.number === canary.move?.kid) return
    const release = kid.generation === generation ? 'candidate' : 'old'
    const counts = this.#counts[release]
    if (outcome !== undefined) this.#counts[release] = { ...counts, [outcome]: counts[outcome] + 1 }
    const event = { type: 'connectionCounts', generation, baselineFailureRate: 0 } as const
    this.#record(this.scenario.dispatch({ ...event, ...this.#counts }))
  }

  #handlerOf({ generation }: Kid): Handler {
    return this.handlers.get(generation) ?? {}
  }

  #answersOrdersAt(kid: Kid): number {
    return kid.upAt + (this.#handlerOf(kid).isLateForMs ?? 0)
  }

  #send({ number }: Kid, line: string): void {
    this.#record(this.scenario.receiveLine(number, line))
  }

  #record(effects: readonly Effect[]): void {
    this.effects.push(...effects)
    if (this.isInPlace && ofType(effects, 'canaryFailed').length > 0)
      this.#record(this.scenario.dispatch({ type: 'freeze', thawsOnStart: false }))
  }
}
