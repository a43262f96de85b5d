/**
 * Runs load generators in turns of a fraction of a second. The speed of a shared machine changes by
 * a third within seconds, so longer turns would compare moments instead of servers.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import type { RunningLoad, Throughput } from './wrk.js'

/** A load generator that is paused between its slices, and so keeps its connections. */
export class SlicedLoad {
  readonly #start: () => RunningLoad
  #load: RunningLoad | undefined
  #activeMs = 0

  constructor(start: () => RunningLoad) {
    this.#start = start
  }

  /** The last slice lasts until the generator has exited, because it sends requests until then. */
  async runSlice(durationMs: number, isLast: boolean): Promise<void> {
    this.#load ??= this.#start()
    const { child } = this.#load
    // `readResult` reports a failure.
    const exited = this.#load.catch(() => {})
    child.kill('SIGCONT')
    const startedAt = performance.now()
    await sleep(durationMs)
    child.kill(isLast ? 'SIGINT' : 'SIGSTOP')
    if (isLast) await exited
    this.#activeMs += performance.now() - startedAt
  }

  async readResult(): Promise<Throughput> {
    if (this.#load === undefined) throw new Error('the load has not run')
    const { requests, failed } = await this.#load
    return { requests, failed, perSecond: (1_000 * requests) / this.#activeMs }
  }
}

/** Goes back and forth, so that a steady drift affects all loads equally. */
export async function runInSlices(
  loads: readonly SlicedLoad[],
  sliceCount: number,
  sliceMs: number,
): Promise<void> {
  const order = [...loads]
  for (let slice = 1; slice <= sliceCount; slice++) {
    for (const load of order) await load.runSlice(sliceMs, slice === sliceCount)
    order.reverse()
  }
}
