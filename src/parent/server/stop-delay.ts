/** Delays a graceful stop, so that load balancers notice it and TCP handshakes can complete. */

import type { EventLogger } from '../../common/log-events.js'
import { hasPendingHandshakes, refuseNewClients } from '../../system/sockets/listeners.js'
import type { Parent } from '../loop/parent.js'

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

/**
 * Calls `stop` after `stopDelay` and after the pending handshakes, or immediately if there is
 * nothing to wait for. Returns a function that cancels the wait.
 */
export function delayStop(parent: Parent, log: EventLogger, stop: () => void): () => void {
  let timer: NodeJS.Timeout | undefined
  /** Blocks new clients, and waits until those in mid-handshake have reached the backlog. */
  const waitForHandshakes = () => {
    const { listeners, state } = parent
    const isRefused = state.settings.takesOrders && listeners.filter(refuseNewClients).length > 0
    const deadline = performance.now() + maxHandshakeWaitMs
    const poll = () => {
      if (listeners.some(hasPendingHandshakes) && performance.now() < deadline)
        timer = setTimeout(poll, pollIntervalMs)
      else stop()
    }
    if (isRefused) timer = setTimeout(poll, minHandshakeWaitMs)
    else stop()
  }
  const { stopDelay } = parent.options
  if (stopDelay === undefined) waitForHandshakes()
  else {
    parent.sendCommand('closing')
    log.info(
      { event: 'server.stop_delayed' },
      `delaying the stop by ${stopDelay / 1_000} s, so that load balancers notice it (stopDelay)`,
    )
    timer = setTimeout(waitForHandshakes, stopDelay)
  }
  return () => clearTimeout(timer)
}
