/** What the tests of src/system look at: descriptors, their flags, the loop's handles; and bounded waiting. */

import { readFileSync } from 'node:fs'
import { connect, type NetConnectOpts, type Socket } from 'node:net'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Test } from 'tap'
import { fairNow } from '../harness/fair-time.js'
import { descriptorsOf, patience, within } from '../harness/processes.js'

/** A last test: the same descriptors are open as now. The file must have its process to itself. */
export function sameDescriptors(): (t: Test) => Promise<void> {
  const before = descriptorsOf()
  return async (t) => {
    // What stays open is named below.
    await until(() => descriptorsOf().length <= before.length).catch(() => {})
    t.strictSame(descriptorsOf(), before)
  }
}

/** The flags of a descriptor as the kernel shows them. */
export function flagsOf(fd: number): { nonBlocking: boolean; closeOnExec: boolean } {
  const line = /^flags:\s+([0-7]+)$/m.exec(readFileSync(`/proc/self/fdinfo/${fd}`, 'latin1'))
  const flags = Number.parseInt(line?.[1] ?? '', 8)
  return { nonBlocking: (flags & 0o4000) !== 0, closeOnExec: (flags & 0o2000000) !== 0 }
}

/** How many uv_poll_t handles the loop has that are not yet closed. */
export function pollHandles(): number {
  const report = process.report?.getReport() as unknown as { libuv: { type: string }[] }
  return report.libuv.filter((handle) => handle.type === 'poll').length
}

setFlagsFromString('--expose-gc')
/** Collects all garbage. */
export const collect: () => void = runInNewContext('gc')

/** Resolves once `done`, asked in every turn of the loop; rejects when it takes too long. */
export async function until(done: () => boolean): Promise<void> {
  const begun = fairNow()
  while (!done()) {
    if (fairNow() - begun > patience) throw new Error(`still not so: ${done}`)
    await turn()
  }
}

/** One turn of the event loop. */
export function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

/** Enough turns for an event to have come, had there been one. */
export async function someTurns(): Promise<void> {
  for (let n = 0; n < 5; n++) await turn()
}

/** The promise, bounded. */
export function soon<T>(promise: Promise<T>): Promise<T> {
  return within(promise, 'it')
}

/** A connected client. */
export function client(options: NetConnectOpts): Promise<Socket> {
  return soon(
    new Promise((resolve, reject) => {
      const socket = connect(options)
      socket.once('error', reject)
      socket.once('connect', () => {
        socket.off('error', reject)
        // A reset at the end is nothing to a test.
        socket.on('error', () => {})
        resolve(socket)
      })
    }),
  )
}

/** Destroys clients and waits until their descriptors are closed. */
export async function hangUp(...sockets: Socket[]): Promise<void> {
  await soon(
    Promise.all(
      sockets.map((socket) => {
        const closed = new Promise<void>((resolve) => socket.once('close', () => resolve()))
        socket.destroy()
        return closed
      }),
    ),
  )
}
