/**
 * Counts a server's reloads and overloads, and keeps the results of recent reloads. Times are epoch
 * milliseconds.
 */

import type { Preforker } from '../../../parent/server/preforker.js'

const maxReloads = 20

export class History {
  readonly startedAt = Date.now()
  /** When the current generation began to serve. */
  generationSince = this.startedAt
  /**
   * Reload results, newest first, each with the generation that served afterwards and the reason
   * for a failure.
   */
  reloads: readonly { at: number; ok: boolean; generation: number; reason: string }[] = []
  reloadsDone = 0
  reloadsFailed = 0
  /** How many overloads were reported. */
  overloads = 0

  constructor(server: Preforker) {
    server.on('reload', ({ generation }) => {
      this.reloadsDone++
      this.generationSince = this.#recordReload(true, generation, '')
    })
    server.on('reloadFailed', ({ reason }) => {
      this.reloadsFailed++
      this.#recordReload(false, server.parent?.state.generations.current ?? 1, reason)
    })
    server.on('overload', ({ on }) => {
      if (on) this.overloads++
    })
  }

  #recordReload(ok: boolean, generation: number, reason: string): number {
    const at = Date.now()
    this.reloads = [{ at, ok, generation, reason }, ...this.reloads].slice(0, maxReloads)
    return at
  }
}
