/** Background load for rows that inject a fault under traffic: clients that reconnect in a loop. */

import assert from 'node:assert/strict'
import { pass, until } from '../harness/processes.js'
import type { AskedEnd } from './asked.js'
import type { Server } from './server.js'

export interface Load {
  /** Resolves once this many more clients have been served. */
  serves(more: number): Promise<void>
  /** Stops the load, waits for the open connections, and returns the count of each outcome. */
  stop(): Promise<Record<AskedEnd, number>>
  /**
   * Stops the load, and asserts that no client failed and more than `moreThan` were served. Returns
   * their number.
   */
  servedAll(moreThan: number): Promise<number>
}

/**
 * Starts `count` client loops. Each sends `command`, and pauses for up to `maxThinkMs` between
 * connections.
 */
export function load(server: Server, count: number, what = '', thinks = 0): Load {
  let over = false
  const ends: Record<AskedEnd, number> = {
    ok: 0,
    rst: 0,
    eof: 0,
    refused: 0,
    timeout: 0,
    dropped: 0,
  }
  const loops = Array.from({ length: count }, async () => {
    while (!over && !server.isOver) {
      const end = await server.client(what).ended
      ends[end]++
      // Avoid a busy loop while nothing is listening.
      if (end === 'refused') await pass(10)
      if (thinks > 0) await pass(Math.random() * thinks)
    }
  })
  const serves = (more: number) => {
    const wanted = ends.ok + more
    return until(() => ends.ok >= wanted, `${more} clients to be served`)
  }
  const stop = async () => {
    over = true
    await Promise.all(loops)
    return ends
  }
  const servedAll = async (moreThan: number) => {
    const { ok, ...others } = await stop()
    assert.ok(ok > moreThan && !Object.values(others).some(Boolean), JSON.stringify(ends))
    return ok
  }
  return { serves, stop, servedAll }
}
