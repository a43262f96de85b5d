/** A scenario that answers `measureLoad` as the parent does. */

import type { Effect } from '../../../src/core/events.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { ofType, Scenario } from './scenario.js'

/** An autoscaling pool on two CPU cores, whose initial kids are up. */
export class MeasuredPool extends Scenario {
  /** The share of time for which each kid has blocked since the last reading. */
  blockingShare = 0
  /** The same for computing, in an iteration whose length the kid does not report. */
  computingShare = 0
  isMeasurable = true
  readonly #times = { computingMs: 0, busyMs: 0, iterationMs: 0, isRunnable: false }
  #readAt = this.now

  constructor(changes: Partial<CoreSettings> = {}) {
    const elastic = { startKids: 2, minKids: 0, minSpare: 1, maxSpare: 4, maxKids: 16 }
    super({ ...elastic, measuresLoad: true, growsWithLoad: true, ...changes })
    for (let count = 0; count < this.state.settings.startKids; count++) this.turn()
    this.startKids()
  }

  override turn(): Effect[] {
    const effects = super.turn()
    if (ofType(effects, 'measureLoad').length === 0) return effects
    this.#times.busyMs += (this.now - this.#readAt) * this.blockingShare
    this.#times.computingMs += (this.now - this.#readAt) * this.computingShare
    this.#readAt = this.now
    const kids = this.isMeasurable ? [...this.state.kids.keys()] : []
    const timesByKid = new Map(kids.map((kid) => [kid, { ...this.#times }]))
    this.dispatch({ type: 'load', cores: 2, descriptorLimit: 1_024, timesByKid })
    return [...effects, ...super.turn()]
  }

  /** Brings the pending kids up. */
  startKids(): void {
    for (const kid of this.kidsInState('pending'))
      this.receiveLine(kid, `idle ${this.state.settings.slots} pings`)
    this.turn()
  }

  /** Adds connections, which the ordered kids accept. */
  connect(connections: number): void {
    for (const { kid, count } of ofType(this.arriveAndTurn(connections), 'order'))
      this.answerOrder(kid, count)
  }

  /** Advances time, and returns the kids that get an effect of this type meanwhile. */
  kidsWith(type: 'spawn' | 'leave' | 'rebalance', milliseconds: number): number[] {
    return [...new Set(ofType(this.advance(milliseconds), type).map(({ kid }) => kid))]
  }
}
