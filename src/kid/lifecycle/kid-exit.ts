/** The end of a drain: a handler's shutdown code, the last output of the features, and the exit. */

import { exitCodes } from '../../common/errors.js'
import { afterNextPollPhase } from '../runtime/handler/after-poll.js'
import type { KidFacts } from './drain-facts.js'
import { signalListenerReserveMs } from './drain-rules/deadlines.js'
import { hasHandlerShutdownCode } from './drain-rules/obstacles.js'
import type { DrainState } from './drain-rules/state.js'
import type { DrainableKid } from './drainable-kid.js'

/** How long teardown may take after a quick stop. The parent kills the kid soon after that. */
const quickTeardownMs = 500

export class KidExit {
  readonly #kid: DrainableKid
  readonly #state: DrainState
  readonly #facts: KidFacts
  #flushed: Promise<unknown> | undefined
  #isRunningExitHooks = false

  constructor(kid: DrainableKid, state: DrainState, facts: KidFacts) {
    this.#kid = kid
    this.#state = state
    this.#facts = facts
  }

  /** For a quick stop, whatever is running. */
  forceSoon(): void {
    setTimeout(() => process.exit(exitCodes.stopped), quickTeardownMs)
  }

  closeApp(): Promise<void> {
    const kid = this.#kid
    return kid.runAndLogErrors(
      'preforkd.shutdown.close_failed',
      'closing the app threw an error',
      () => kid.service?.end?.(),
    )
  }

  async tearDown(): Promise<void> {
    const kid = this.#kid
    const { hasQuit, settings } = this.#state
    kid.loop.dispatch({ type: 'report' })
    // The parent may need several reads for the features' last output, so continue meanwhile.
    const timeoutMs = hasQuit ? quickTeardownMs : signalListenerReserveMs(settings.stopTimeout)
    this.#flushed = Promise.all(kid.features.map((each) => each.flushBeforeExit?.(timeoutMs)))
    if (!kid.isSetUp) return
    const facts = this.#facts
    if (hasQuit || !facts.tracksWork || !hasHandlerShutdownCode(facts)) return this.#callTeardown()
    // The timers that shutdown code sets are not awaited, because one often forces the exit. While
    // the work of requests goes on, only those from the first tick of `teardown` are surely its own.
    const { isTeardownEarly } = this.#state
    if (isTeardownEarly) facts.useWork((work) => work.beforeListeners?.())
    const done = this.#callTeardown()
    if (!isTeardownEarly) await done
    facts.useWork((work) => work.afterListeners?.())
    await done
    // Intervals would run against what teardown has closed, although it has expected the exit. But a
    // collector of the last metrics may wait for one, such as that of a rate limiter.
    if (facts.hasTeardown)
      facts.useWork((work) => work.suspendIntervals?.(() => this.#isRunningExitHooks))
    // A stream starts its last write in a later tick.
    await new Promise<void>(afterNextPollPhase)
  }

  async exit(): Promise<void> {
    const kid = this.#kid
    const { hasQuit } = this.#state
    this.#isRunningExitHooks = true
    await kid.runExitHooks()
    this.#isRunningExitHooks = false
    await this.#flushed
    for (const feature of kid.features) await feature.close?.(hasQuit)
    // For the handler's child processes. This process exits before it could handle the signal.
    if (kid.isInterrupted && !hasQuit) process.kill(0, 'SIGINT')
    process.exit(exitCodes.stopped)
  }

  #callTeardown(): Promise<void> {
    const kid = this.#kid
    return kid.runAndLogErrors('preforkd.shutdown.teardown_failed', 'teardown failed', () =>
      kid.service?.hooks?.teardown?.(kid.handle),
    )
  }
}
