/** A server in simulated time whose kids behave according to their release, for canary tests. */

import type { Effect, Event } from '../../src/core/events.js'
import type { Kid } from '../../src/core/kids/kid-record.js'
import type { CoreSettings } from '../../src/core/settings.js'
import { ofType, Scene } from './scene.js'

/** How the kids of a release handle a request. `broken` kids fail to start. */
export type Behavior = 'good' | '500' | 'crash' | 'hang' | 'broken'

const noResponses = () => ({ requests: 0, status500: 0, errors: 0 })

export class Stage {
  readonly scene: Scene
  /** Every effect so far. */
  readonly effects: Effect[] = []
  /** The generation that served each request. */
  readonly servedBy: number[] = []
  /** The behavior of each generation; the default is `good`. */
  readonly behaviors = new Map<number, Behavior>()
  /** Kids whose event loop is blocked. */
  readonly blocked = new Set<number>()
  /** While this is set, new kids stay pending. */
  startsSlowly = false
  /** If false, the protocol has no status codes. */
  speaksHttp = true
  #counts = { fresh: noResponses(), old: noResponses() }

  /** Creates a fixed pool whose kids are up. */
  constructor(changes: Partial<CoreSettings> = {}) {
    const { startKids = 2 } = changes
    this.scene = new Scene({
      startKids,
      maxKids: startKids,
      slots: 4,
      hangTimeout: 2_000,
      ...changes,
    })
    this.settle()
  }

  get state() {
    return this.scene.state
  }

  /** The kids that are up, each as `generation/index`. */
  get serving(): string[] {
    const up = [...this.state.kids.values()].filter(({ stage }) => stage === 'up')
    return up.map(({ generation, index }) => `${generation}/${index}`).sort()
  }

  /** The results of the reloads so far. */
  get results(): string[] {
    const ends = ['reloaded', 'reloadFailed', 'reloadStuck', 'canaryFailed', 'canaryAborted']
    return this.effects.map(({ type }) => type).filter((type) => ends.includes(type))
  }

  /** The newest or the oldest kid that is up. */
  kid(which: 'new' | 'old'): Kid | undefined {
    const up = [...this.state.kids.values()].filter(({ stage }) => stage === 'up')
    return up.at(which === 'new' ? -1 : 0)
  }

  /** Dispatches an event, and runs all its consequences without advancing time. */
  feed(event: Event): void {
    this.#note(this.scene.feed(event))
    this.settle()
  }

  reload(behavior: Behavior, durationMs = 0, changes: Partial<CoreSettings> = {}): void {
    this.behaviors.set(this.state.generations.last + 1, behavior)
    this.#counts = { fresh: noResponses(), old: noResponses() }
    const settings = { ...this.state.settings, ...changes }
    // If old kids are drained first, the parent uses their earlier responses as the baseline. Do
    // the same.
    if (settings.reloadStep === 0 || settings.reloadStep === 'all') this.#counts.old.requests = 32
    this.feed({ type: 'reload', settings, check: { durationMs } })
  }

  crash(which: 'new' | 'old'): void {
    const kid = this.kid(which)
    if (kid !== undefined) this.feed({ type: 'reaped', kid: kid.number })
  }

  /** Sends `count` sequential requests, `gapMs` apart. */
  request(count: number, gapMs = 10): void {
    for (let sent = 0; sent < count && this.state.phase === 'running'; sent++) {
      this.#note(this.scene.arrive())
      this.settle()
      this.pass(gapMs)
    }
  }

  /** Advances time, with the parent's tick at each full second. */
  pass(milliseconds: number): void {
    const { scene } = this
    const end = scene.now + milliseconds
    while (scene.now < end) {
      const look = (Math.floor(scene.now / 1_000) + 1) * 1_000
      scene.now = Math.max(scene.now + 1, Math.min(end, look, scene.due()))
      if (scene.now === look) this.#note(scene.feed({ type: 'awake' }))
      this.settle()
    }
  }

  /** Runs turns until no kid has anything left to do. */
  settle(): void {
    for (let turns = 0; turns < 200; turns++) {
      const effects = this.scene.turn()
      this.#note(effects)
      const acted = [...this.state.kids.values()].filter((kid) => this.#act(kid))
      if (acted.length === 0 && ofType(effects, 'again').length === 0) return
    }
    throw new Error('the server does not come to rest')
  }

  /** Lets a kid take one action. Returns false if it has nothing to do. */
  #act(kid: Kid): boolean {
    const { scene } = this
    const { number, stage, generation } = kid
    const behavior = this.behaviors.get(generation) ?? 'good'
    if (stage === 'killed') this.#note(scene.reaped(number))
    else if (this.blocked.has(number)) return false
    else if (stage === 'leaving') this.#note(scene.reaped(number))
    else if (stage === 'pending') {
      if (this.startsSlowly || kid.readySlots > 0) return false
      this.#note(behavior === 'broken' ? scene.reaped(number) : scene.says(number, 'idle 4 pings'))
    } else if (kid.ping !== undefined) this.#note(scene.says(number, 'pong'))
    else if (kid.order !== undefined) this.#serve(kid, behavior)
    else return false
    return true
  }

  #serve({ number, generation, order }: Kid, behavior: Behavior): void {
    const { scene } = this
    const count = Math.min(1, scene.queues[order?.listener ?? 0] ?? 0)
    this.#note(scene.answers(number, count))
    if (count === 0) return
    this.servedBy.push(generation)
    if (behavior === 'crash') this.#note(scene.reaped(number))
    else if (behavior === 'hang') this.blocked.add(number)
    else this.#note(scene.finishes(number))
    const { canary } = this.state.generations
    if (canary === undefined || !this.speaksHttp) return
    const side = this.#counts[generation === canary.generation ? 'fresh' : 'old']
    if (behavior === 'good' || behavior === '500') side.requests++
    if (behavior === '500') side.errors = ++side.status500
    const counts = { ...structuredClone(this.#counts), failingPath: '', busiestOld: undefined }
    this.#note(scene.feed({ type: 'responses', generation: canary.generation, ...counts }))
  }

  #note(effects: readonly Effect[]): void {
    this.effects.push(...effects)
  }
}

/** A simulated server that has just had traffic. */
export function busyStage(changes: Partial<CoreSettings> = {}): Stage {
  const stage = new Stage(changes)
  stage.request(10)
  stage.servedBy.length = 0
  return stage
}
