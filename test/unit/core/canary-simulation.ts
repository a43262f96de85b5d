/** A server in simulated time whose kids behave according to their release, for canary tests. */

import type { Effect, Event } from '../../../src/core/events.js'
import type { Kid } from '../../../src/core/kids/kid-record.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { responseCounts } from './rollouts.js'
import { ofType, Scenario } from './scenario.js'

/** How the kids of a release handle a request. `broken` kids fail to start. */
export type ReleaseBehavior = 'good' | '500' | 'crash' | 'hang' | 'broken'

const noResponses = () => ({ ...responseCounts(0) })

export class CanarySimulation {
  readonly scenario: Scenario
  /** Every effect so far. */
  readonly effects: Effect[] = []
  /** The generation that served each request. */
  readonly servedBy: number[] = []
  /** The behavior of each generation; the default is `good`. */
  readonly behaviors = new Map<number, ReleaseBehavior>()
  /** Kids whose event loop is blocked. */
  readonly blocked = new Set<number>()
  /** While this is set, new kids stay pending. */
  startsSlowly = false
  /** If false, the protocol has no status codes. */
  speaksHttp = true
  #responseCounts = { candidate: noResponses(), old: noResponses() }

  /** Creates a fixed pool whose kids are up. */
  constructor(changes: Partial<CoreSettings> = {}) {
    const { startKids = 2 } = changes
    this.scenario = new Scenario({
      startKids,
      maxKids: startKids,
      slots: 4,
      hangTimeout: 2_000,
      ...changes,
    })
    this.settle()
  }

  get state() {
    return this.scenario.state
  }

  /** The kids that are up, each as `generation/index`. */
  get serving(): string[] {
    const upKids = [...this.state.kids.values()].filter(({ stage }) => stage === 'up')
    return upKids.map(({ generation, index }) => `${generation}/${index}`).sort()
  }

  /** The results of the reloads so far. */
  get results(): string[] {
    const endTypes = ['reloaded', 'reloadFailed', 'reloadStuck', 'canaryFailed', 'canaryAborted']
    return this.effects.map(({ type }) => type).filter((type) => endTypes.includes(type))
  }

  /** The newest or the oldest kid that is up. */
  kid(kidAge: 'new' | 'old'): Kid | undefined {
    const upKids = [...this.state.kids.values()].filter(({ stage }) => stage === 'up')
    return upKids.at(kidAge === 'new' ? -1 : 0)
  }

  /** Dispatches an event, and runs all its consequences without advancing time. */
  dispatch(event: Event): void {
    this.#recordEffects(this.scenario.dispatch(event))
    this.settle()
  }

  reload(behavior: ReleaseBehavior, durationMs = 0, changes: Partial<CoreSettings> = {}): void {
    this.behaviors.set(this.state.generations.last + 1, behavior)
    this.#responseCounts = { candidate: noResponses(), old: noResponses() }
    const settings = { ...this.state.settings, ...changes }
    // If old kids are drained first, the parent uses their earlier responses as the baseline, so
    // simulate 32 earlier responses.
    if (settings.reloadStep === 0 || settings.reloadStep === 'all')
      this.#responseCounts.old = responseCounts(32)
    this.dispatch({ type: 'reload', settings, check: { durationMs } })
  }

  crash(kidAge: 'new' | 'old'): void {
    const kid = this.kid(kidAge)
    if (kid !== undefined)
      this.dispatch({
        type: 'reaped',
        kid: kid.number,
        ending: kid.isExitExpected ? 'requested' : 'crashed',
      })
  }

  /** Sends `count` sequential requests, `gapMs` apart. */
  request(count: number, gapMs = 10): void {
    for (let sent = 0; sent < count && this.state.phase === 'running'; sent++) {
      this.#recordEffects(this.scenario.arrive())
      this.settle()
      this.advance(gapMs)
    }
  }

  /** Advances time, with the parent's tick at each full second. */
  advance(milliseconds: number): void {
    const { scenario } = this
    const end = scenario.now + milliseconds
    while (scenario.now < end) {
      const nextTick = (Math.floor(scenario.now / 1_000) + 1) * 1_000
      scenario.now = Math.max(scenario.now + 1, Math.min(end, nextTick, scenario.nextDeadline()))
      if (scenario.now === nextTick) this.#recordEffects(scenario.dispatch({ type: 'tick' }))
      this.settle()
    }
  }

  /** Runs turns until no kid has anything left to do. */
  settle(): void {
    for (let turns = 0; turns < 200; turns++) {
      const effects = this.scenario.turn()
      this.#recordEffects(effects)
      const steppedKids = [...this.state.kids.values()].filter((kid) => this.#stepKid(kid))
      if (steppedKids.length === 0 && ofType(effects, 'again').length === 0) return
    }
    throw new Error('the server does not settle')
  }

  /** Lets a kid take one action. Returns false if it has nothing to do. */
  #stepKid(kid: Kid): boolean {
    const { scenario } = this
    const { number, stage, generation } = kid
    const behavior = this.behaviors.get(generation) ?? 'good'
    if (stage === 'killed') this.#recordEffects(scenario.reap(number))
    else if (this.blocked.has(number)) return false
    else if (stage === 'leaving') this.#recordEffects(scenario.reap(number))
    else if (stage === 'pending') {
      if (this.startsSlowly || kid.readySlots > 0) return false
      this.#recordEffects(
        behavior === 'broken'
          ? scenario.reap(number)
          : scenario.receiveLine(number, 'idle 4 pings'),
      )
    } else if (kid.ping !== undefined) this.#recordEffects(scenario.receiveLine(number, 'pong'))
    else if (kid.order !== undefined) this.#serve(kid, behavior)
    else return false
    return true
  }

  #serve({ number, generation, order }: Kid, behavior: ReleaseBehavior): void {
    const { scenario } = this
    const count = Math.min(1, scenario.backlogs[order?.listener ?? 0] ?? 0)
    this.#recordEffects(scenario.answerOrder(number, count))
    if (count === 0) return
    this.servedBy.push(generation)
    if (behavior === 'crash') this.#recordEffects(scenario.reap(number))
    else if (behavior === 'hang') this.blocked.add(number)
    else this.#recordEffects(scenario.finishConnection(number))
    const { rollout } = this.state
    if (rollout?.canary === undefined || !this.speaksHttp) return
    const sideCounts = this.#responseCounts[generation === rollout.generation ? 'candidate' : 'old']
    if (behavior === 'good' || behavior === '500') sideCounts.requests++
    if (behavior === '500') sideCounts.failed++
    if (behavior === 'good') sideCounts.succeeded++
    const counts = {
      ...structuredClone(this.#responseCounts),
      baselineFailureRate: 0,
      failingPath: '',
      busiestOldKid: undefined,
    }
    this.#recordEffects(
      scenario.dispatch({ type: 'responses', generation: rollout.generation, ...counts }),
    )
  }

  #recordEffects(effects: readonly Effect[]): void {
    this.effects.push(...effects)
  }
}

/** A simulated server that has just had traffic. */
export function busySimulation(changes: Partial<CoreSettings> = {}): CanarySimulation {
  const server = new CanarySimulation(changes)
  server.request(10)
  server.servedBy.length = 0
  return server
}
