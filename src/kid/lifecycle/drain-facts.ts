/** Reads the facts for the decisions of a drain from the real kid, each when it is needed. */

import type { ConnectionFacts, DrainFacts, PendingWorkScope } from './drain-rules/facts.js'
import type { PendingItem } from './drain-rules/pending-items.js'
import { type DrainState, isInSignal } from './drain-rules/state.js'
import type { DrainableKid } from './drainable-kid.js'
import type { DrainingConnections } from './draining-connections.js'
import type { DrainingWebSockets } from './draining-websockets.js'
import type { TrackedWork } from './feature.js'
import type { ShutdownSignal } from './shutdown-signal.js'

export class KidFacts implements DrainFacts {
  readonly signal: ShutdownSignal
  readonly #kid: DrainableKid
  readonly #state: DrainState
  readonly #connections: DrainingConnections
  readonly #webSockets: DrainingWebSockets

  constructor(
    kid: DrainableKid,
    state: DrainState,
    signal: ShutdownSignal,
    connections: DrainingConnections,
    webSockets: DrainingWebSockets,
  ) {
    this.#kid = kid
    this.#state = state
    this.signal = signal
    this.#connections = connections
    this.#webSockets = webSockets
  }

  get runsApp(): boolean {
    return this.#kid.runsApp
  }

  get isInClusterUnit(): boolean {
    return this.#kid.isInClusterUnit
  }

  get hasTeardown(): boolean {
    return this.#kid.service?.hooks?.teardown !== undefined
  }

  get hasAppToClose(): boolean {
    return this.#kid.service?.end !== undefined
  }

  get listenerItems(): PendingItem[] {
    return [...this.signal.pendingItems, ...(this.#kid.pendingWorkers?.() ?? [])]
  }

  get connectionCount(): number {
    return this.#connections.count + this.#webSockets.lingeringCount
  }

  get detachedCount(): number {
    return this.#kid.detached.count
  }

  get connections(): ConnectionFacts[] {
    return this.#connections.all
  }

  get lastRawTrafficAt(): number {
    return this.#connections.lastRawTrafficAt
  }

  get haveWebSocketsCaughtUp(): boolean {
    return this.#webSockets.haveCaughtUp()
  }

  get isFull(): boolean {
    return this.#kid.handle.waiting()
  }

  get queueShrankAt(): number {
    return this.#kid.loop.overload.queueShrankAt
  }

  get tracksWork(): boolean {
    return this.#work !== undefined
  }

  get #work(): TrackedWork | undefined {
    const { service, startupWork } = this.#kid
    const isSignalled = isInSignal(this.#state)
    if (service !== undefined) return service.pendingWork?.(isSignalled)
    return isSignalled ? startupWork : undefined
  }

  peekWork(scope: PendingWorkScope): PendingItem[] {
    return this.useWork((work) => work.peek?.(scope)) ?? []
  }

  /** Calls `pause`, during which it watches for computations. */
  async measureWork(pause: () => Promise<void>, scope: PendingWorkScope): Promise<PendingItem[]> {
    try {
      return (await this.#work?.poll(pause, scope)) ?? []
    } catch (error) {
      this.#logFailure(error)
      return []
    }
  }

  /** Does nothing if no work is tracked. A failure must not end the drain. */
  useWork<Result>(use: (work: TrackedWork) => Result): Result | undefined {
    try {
      const work = this.#work
      return work && use(work)
    } catch (error) {
      this.#logFailure(error)
      return undefined
    }
  }

  #logFailure(err: unknown): void {
    this.#kid.handle.log.error(
      { event: 'preforkd.shutdown.work_check_failed', err },
      'could not determine whether the app has pending work',
    )
  }
}
