/** Delays a graceful stop, so that load balancers notice it and TCP handshakes can complete. */

import { hasPendingHandshakes, refuseNewClients } from '../../system/sockets/listeners.js'
import type { Parent } from '../loop/parent.js'
import type { Reporter } from '../reporting/reporter.js'

/*
 * Clients whose handshake has begun when the stop starts must be served, but the kernel resets them
 * if the listener closes first. With a round trip of 200 ms, a handshake takes 200 ms.
 */

/**
 * Always wait this long, for handshakes that the kernel does not track (SYN cookies under heavy
 * load).
 */
const minHandshakeWaitMs = 50
/** Wait no longer than this, because some clients have gone or their SYN was spoofed. */
const maxHandshakeWaitMs = 1_000
/** How often to check whether all handshakes have completed. */
const pollIntervalMs = 20

export class StopDelay {
  readonly #reporter: Reporter
  #timer: NodeJS.Timeout | undefined
  #isOver = false

  constructor(reporter: Reporter) {
    this.#reporter = reporter
  }

  /** Whether the stop is being delayed. */
  get isActive(): boolean {
    return this.#timer !== undefined
  }

  /**
   * Calls `stop` after `stopDelay` and after the pending handshakes, or immediately if there is
   * nothing to wait for. Does nothing if the delay is already running.
   */
  begin(parent: Parent, stop: () => void): void {
    const { stopDelay } = parent.options
    if (this.isActive) return
    if (this.#isOver || parent.state.phase !== 'running') stop()
    else if (stopDelay === undefined) this.#refuseNew(parent, stop)
    else {
      parent.notify('closing')
      this.#reporter.logger.info(
        `goes on for ${stopDelay / 1_000} s before it stops, so that balancers learn of it (stopDelay)`,
      )
      this.#timer = setTimeout(() => this.#refuseNew(parent, stop), stopDelay)
    }
  }

  /** Blocks new clients, and waits until those in mid-handshake have reached the backlog. */
  #refuseNew({ listeners, state }: Parent, stop: () => void): void {
    const isRefused = state.settings.takesOrders && listeners.filter(refuseNewClients).length > 0
    const deadline = performance.now() + maxHandshakeWaitMs
    const poll = () => {
      if (listeners.some(hasPendingHandshakes) && performance.now() < deadline)
        this.#timer = setTimeout(poll, pollIntervalMs)
      else stop()
    }
    if (isRefused) this.#timer = setTimeout(poll, minHandshakeWaitMs)
    else stop()
  }

  /** Ends the delay, or prevents it from starting. */
  end(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#isOver = true
  }
}
