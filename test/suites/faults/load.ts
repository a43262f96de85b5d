/** Background load for rows that inject a fault under traffic: clients that reconnect in a loop. */

import assert from 'node:assert/strict'
import { letTimePass, waitUntil } from '../../support/harness/processes.js'
import type { ClientOutcome } from './fault-client.js'
import type { Server } from './server.js'

export interface BackgroundLoad {
  /** Resolves once this many more clients have been served. */
  waitForServed(more: number): Promise<void>
  /** Stops the load, waits for the open connections, and returns the count of each outcome. */
  stop(): Promise<Record<ClientOutcome, number>>
  /**
   * Stops the load, and asserts that no client failed and more than `moreThan` were served. Returns
   * their number.
   */
  stopAndAssertAllServed(moreThan: number): Promise<number>
}

/**
 * Starts `count` client loops. Each sends `command`, and pauses for up to `maxThinkMs` between
 * connections.
 */
export function startLoad(
  server: Server,
  count: number,
  command = '',
  maxThinkMs = 0,
): BackgroundLoad {
  let isStopped = false
  const outcomes: Record<ClientOutcome, number> = {
    ok: 0,
    rst: 0,
    eof: 0,
    refused: 0,
    timeout: 0,
    dropped: 0,
  }
  const loops = Array.from({ length: count }, async () => {
    while (!isStopped && !server.isOver) {
      const end = await server.client(command).ended
      outcomes[end]++
      // Avoid a busy loop while nothing is listening.
      if (end === 'refused') await letTimePass(10)
      if (maxThinkMs > 0) await letTimePass(Math.random() * maxThinkMs)
    }
  })
  const waitForServed = (more: number) => {
    const target = outcomes.ok + more
    return waitUntil(() => outcomes.ok >= target, `${more} clients to be served`)
  }
  const stop = async () => {
    isStopped = true
    await Promise.all(loops)
    return outcomes
  }
  const stopAndAssertAllServed = async (moreThan: number) => {
    const { ok, ...others } = await stop()
    assert.ok(ok > moreThan && !Object.values(others).some(Boolean), JSON.stringify(outcomes))
    return ok
  }
  return { waitForServed, stop, stopAndAssertAllServed }
}
