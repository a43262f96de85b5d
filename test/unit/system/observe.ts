/**
 * Helpers for the tests of src/system: inspect descriptors and libuv handles, and wait with a
 * timeout.
 */

import { readFileSync } from 'node:fs'
import { connect, type NetConnectOpts, type Socket } from 'node:net'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Test } from 'tap'
import { adjustedNow } from '../../support/harness/adjusted-timeout.js'
import { defaultTimeoutMs, listOpenFds, withTimeout } from '../../support/harness/processes.js'

/**
 * Returns a final test that asserts that the same descriptors are open as now. The test file needs
 * its own process.
 */
export function createDescriptorLeakCheck(): (t: Test) => Promise<void> {
  const before = listOpenFds()
  return async (t) => {
    // Ignore a timeout, because the assertion below names what is still open.
    await until(() => listOpenFds().length <= before.length).catch(() => {})
    t.strictSame(listOpenFds(), before)
  }
}

/** A descriptor's flags, from /proc/self/fdinfo. */
export function descriptorFlags(fd: number): { nonBlocking: boolean; closeOnExec: boolean } {
  const line = /^flags:\s+([0-7]+)$/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, 'latin1'))
  const flags = Number.parseInt(line?.[1] ?? '', 8)
  return { nonBlocking: (flags & 0o4000) !== 0, closeOnExec: (flags & 0o2000000) !== 0 }
}

/** The open uv_poll_t handles. */
export function listPollHandles() {
  type Handle = { type: string; is_active: boolean; is_referenced: boolean }
  const report = process.report?.getReport() as unknown as { libuv: Handle[] }
  return report.libuv.filter((handle) => handle.type === 'poll')
}

/** The number of open uv_poll_t handles. */
export function countPollHandles(): number {
  return listPollHandles().length
}

setFlagsFromString('--expose-gc')
/** Forces a garbage collection. */
export const collectGarbage: () => void = runInNewContext('gc')

/** Polls `done` in every event loop turn. Rejects after a timeout. */
export async function until(done: () => boolean): Promise<void> {
  const startedAt = adjustedNow()
  while (!done()) {
    if (adjustedNow() - startedAt > defaultTimeoutMs) throw new Error(`still not so: ${done}`)
    await nextTurn()
  }
}

/** Waits for one turn of the event loop. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

/** Waits long enough for any pending event to fire. */
export async function waitSomeTurns(): Promise<void> {
  for (let n = 0; n < 5; n++) await nextTurn()
}

/** Adds a timeout to a promise. */
export function withDefaultTimeout<T>(promise: Promise<T>): Promise<T> {
  return withTimeout(promise, 'it')
}

/** Connects a client. */
export function connectClient(options: NetConnectOpts): Promise<Socket> {
  return withDefaultTimeout(
    new Promise((resolve, reject) => {
      const socket = connect(options)
      socket.once('error', reject)
      socket.once('connect', () => {
        socket.off('error', reject)
        // Tests do not care about a reset at the end.
        socket.on('error', () => {})
        resolve(socket)
      })
    }),
  )
}

/** Destroys clients and waits until their descriptors are closed. */
export async function hangUp(...sockets: Socket[]): Promise<void> {
  await withDefaultTimeout(
    Promise.all(
      sockets.map((socket) => {
        const closed = new Promise<void>((resolve) => socket.once('close', () => resolve()))
        socket.destroy()
        return closed
      }),
    ),
  )
}
