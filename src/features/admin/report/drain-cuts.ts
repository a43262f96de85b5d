/** Remembers what draining kids have left unfinished, for `preforkd stop` and `reload`. */

import { pluralize } from '../../../common/format.js'
import { sanitizeLine } from '../../../parent/kids/sanitize.js'
import type { KidResource } from '../../../parent/kids/spawn/kid-resource.js'
import type { KidIdentifiers } from '../../../parent/kids/spawn/kid-spec.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import { getKidLogInfo } from '../../../parent/server/status.js'

/** A kid may send any number. */
const maxRecordedCuts = 100

export interface DrainCut {
  /** Unix time in milliseconds. */
  readonly at: number
  readonly kid: number
  readonly message: string
}

export interface DrainingKid {
  readonly kid: number
  /** How long until it is killed. */
  readonly leftMs: number
  /** How long it has been draining, and the requests that it still serves. */
  readonly drainedMs: number
  readonly active: number
  readonly label: string
}

/** The body of `/drains`. */
export interface DrainReport {
  readonly cuts: readonly DrainCut[]
  readonly draining: readonly DrainingKid[]
}

export class DrainCuts {
  readonly #server: ServerView
  readonly #cuts: DrainCut[] = []

  constructor(server: ServerView) {
    this.#server = server
    server.on('kill', ({ kid, reason, detail }) => {
      const wasUp = (server.parent?.state.kids.get(kid)?.slots ?? 0) > 0
      if (reason === 'stop timeout' && wasUp) this.#recordCut(kid, `was killed: it ${detail}`)
    })
  }

  /** A worker's cut gets the number of its primary, as its line in the log does. */
  createKidResource({ number, workerOf = number }: KidIdentifiers): KidResource {
    return {
      notificationHandlers: {
        drainCut: ({ message }) => this.#recordCut(workerOf, sanitizeLine(message, 'strip')),
      },
    }
  }

  /** An app may call `process.exit()` in the middle of a response. */
  onKidExit(kid: number): void {
    const { stage, held = 0 } = this.#server.parent?.state.kids.get(kid) ?? {}
    if (stage === 'leaving' && this.#server.state !== 'quitting' && held > 0)
      this.#recordCut(kid, `exited with ${pluralize(held, 'active connection')}`)
  }

  report(since: number): DrainReport {
    const kids = [...(this.#server.parent?.state.kids.values() ?? [])]
    const now = performance.now()
    return {
      cuts: this.#cuts.filter(({ at }) => at >= since),
      draining: kids
        .filter(({ stage }) => stage === 'leaving' || stage === 'killed')
        .map(({ number, stage, deadline, since, held, waiting, queued }) => ({
          kid: number,
          leftMs: stage === 'killed' ? 0 : Math.max(0, Math.round(deadline - now)),
          drainedMs: Math.round(now - since),
          active: stage === 'killed' ? 0 : held + waiting + queued,
          label: getKidLogInfo(this.#server.parent, number).label,
        })),
    }
  }

  #recordCut(kid: number, message: string): void {
    if (this.#cuts.push({ at: Date.now(), kid, message }) > maxRecordedCuts) this.#cuts.shift()
  }
}
