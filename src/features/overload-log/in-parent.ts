/** Logs the start and the end of overload episodes. */

import { performance } from 'node:perf_hooks'
import type { HeldConnection, ToldEffect } from '../../core/events.js'
import { oldestHeld } from '../../core/listeners/overload.js'
import { escapeUnseen } from '../../parent/kids/kid-output.js'
import type { Attached } from '../../parent/loop/attached.js'
import type { Parent } from '../../parent/loop/parent.js'
import { attachToServers, type Preforker } from '../../parent/server/preforker.js'
import { withDoing } from '../../parent/server/status.js'
import { Timings } from '../timings/in-parent.js'
import { givingUpLine, overloadLine, overloadOverLine } from './overload-lines.js'
import { type Spell, spellAfter } from './spell.js'

/** The most distinct request names to count. They are bounded because clients choose them. */
const mostTexts = 1_000

export class Overloads implements Attached {
  readonly #server: Preforker
  #spell: Spell | undefined
  /** The counters at the start of the episode. */
  #before = { shed: 0, gaveUp: 0, waits: [] as readonly number[] }
  /** Whether this episode has already logged that clients are giving up. */
  #hasLoggedGivingUp = false
  /** The oldest held connections, as of the last time that connections were waiting. */
  #oldest: readonly HeldConnection[] = []
  /** How often each request name was sampled in the kids while connections were waiting. */
  readonly #seen = new Map<string, number>()

  constructor(server: Preforker) {
    this.#server = server
  }

  /** The current episode if it has been logged, or else undefined. */
  get told(): Spell | undefined {
    return this.#spell?.isTold ? this.#spell : undefined
  }

  hear(news: ToldEffect): void {
    if (news.type === 'overloadBegan' || news.type === 'newestFirst') this.look()
  }

  look(): void {
    const { parent } = this.#server
    if (parent === undefined) return
    const { state } = parent
    const { overload, counters } = state
    const { announced: since } = overload
    const now = performance.now()
    const before = this.#spell
    if (before === undefined) {
      if (since === undefined) return
      this.#before = { shed: counters.shed, gaveUp: counters.gaveUp, waits: this.#allWaits() }
      this.#hasLoggedGivingUp = false
      this.#seen.clear()
    }
    const waits = overload.began !== undefined
    if (waits) {
      this.#oldest = withDoing(parent, oldestHeld(state, now))
      this.#noteWhatKidsDo(parent)
    }
    const last = waits && state.phase === 'running' ? now : overload.lastSeen
    const reported = since === undefined ? undefined : { since, last }
    const sheds = counters.shed > this.#before.shed || state.isNewestFirst
    this.#spell = spellAfter(before, { reported, sheds }, now)
    if (this.#spell?.isTold && !before?.isTold) {
      this.#server.announcer.write(overloadLine(this.#oldest))
    }
    if (this.#spell !== undefined && state.isNewestFirst && !this.#hasLoggedGivingUp) {
      this.#hasLoggedGivingUp = true
      this.#server.announcer.write(givingUpLine)
    }
    if (this.#spell === undefined && before?.isTold) this.#sumUp(before)
  }

  /** Logs the summary of an open episode when the server stops. */
  close(): void {
    const { parent } = this.#server
    if (parent === undefined) return
    this.look()
    if (this.told !== undefined) this.#sumUp(this.told)
    this.#spell = undefined
  }

  #noteWhatKidsDo(parent: Parent): void {
    for (const { number, held, holds } of parent.state.kids.values()) {
      if (held === 0) continue
      const { tasks = [] } = parent.doing(number)
      const texts = tasks.map(({ text }) => escapeUnseen(text))
      for (const text of texts.length > 0 ? texts : holds.map(({ label }) => label)) {
        // Ignore the query string, so that requests for one page count together.
        const [name = ''] = text.split('?', 1)
        const count = this.#seen.get(name)
        if (name !== '' && (count !== undefined || this.#seen.size < mostTexts))
          this.#seen.set(name, (count ?? 0) + 1)
      }
    }
  }

  #allWaits(): number[] {
    return this.#server.part(Timings)?.allWaits() ?? []
  }

  #sumUp({ since, last }: Spell): void {
    const waits = this.#allWaits().map((count, at) => count - (this.#before.waits[at] ?? 0))
    const gaveUp = (this.#server.parent?.state.counters.gaveUp ?? 0) - this.#before.gaveUp
    this.#server.announcer.write(
      overloadOverLine({ lasted: last - since, waits, seen: this.#seen, gaveUp }),
    )
  }
}

attachToServers((server) => new Overloads(server))
