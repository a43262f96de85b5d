/** Keeps `process.nextTick` fast, which Node.js calls several times for every request. */

import { executionAsyncResource } from 'node:async_hooks'

const retainedTicks: object[] = []

/**
 * `nextTick` creates its queue entry with a literal that has computed keys. If a major GC finds no
 * entry alive, as when an app loads or is idle, V8 may collect their hidden class. From then on it
 * builds every entry in its runtime, and a tick takes three to four times as long (Node.js 20 to
 * 26). That cost a Fastify app a tenth of its CPU time. One live entry keeps the class.
 */
export function retainTickShape(): void {
  process.nextTick(() => retainedTicks.push(executionAsyncResource()))
}
