/** Clients that connect again and again, for rows in which something happens under load. */

import assert from 'node:assert/strict'
import { pass, until } from '../harness/processes.js'
import type { AskedEnd } from './asked.js'
import type { Server } from './server.js'

export interface Load {
  /** Settles once so many more were served. */
  serves(more: number): Promise<void>
  /** Ends it once nobody is waiting any more; tells how many ended how. */
  stop(): Promise<Record<AskedEnd, number>>
  /** The same, and asserts that none has failed and that more than so many were served; tells how many. */
  servedAll(moreThan: number): Promise<number>
}

/** So many at a time, until stopped; each asks the handler for the same, and thinks for up to so many milliseconds. */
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
      // Where nobody listens any more this would spin.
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
