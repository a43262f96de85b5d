/** Captures the stack of a blocked kid. Also opens the debuggers of `inspectKids`. */

import type { ToldEffect } from '../../core/events.js'
import type { KidNumber } from '../../core/numbers.js'
import type { Options } from '../../options/registry.js'
import { isOwn } from '../../options/serves.js'
import type { KidProcess } from '../../parent/kids/kid-process.js'
import type { KidPart } from '../../parent/kids/spawn/kid-part.js'
import type { WantedKid } from '../../parent/kids/spawn/wanted-kid.js'
import type { Attached, Occupation } from '../../parent/loop/attached.js'
import { attachToServers, type Preforker } from '../../parent/server/preforker.js'
import { inspectorFlags } from '../../system/processes/inspector-signal.js'
import { debuggerFlags, debuggerOf, debuggerWarning } from './debuggers.js'
import { Inspection } from './inspection.js'
import { InspectorNotices } from './inspector-notices.js'
import { guiltyOf } from './stack-frames.js'
import { suspects } from './suspicion.js'

/** How often the parent checks for blocked kids. */
const lookEvery = 1_000

export class Stacks implements Attached {
  readonly #server: Preforker
  /** One for each built-in kid, except those that a person is debugging. */
  readonly inspections = new Map<KidNumber, Inspection>()
  /** When each kid's last examination began. */
  readonly #examined = new Map<KidNumber, number>()
  #again: NodeJS.Timeout | undefined

  constructor(server: Preforker) {
    this.#server = server
  }

  mayPause({ inspectKids }: Options): boolean {
    return inspectKids !== undefined
  }

  forKid({ options, numbers }: WantedKid, process: KidProcess): KidPart | undefined {
    if (!isOwn(options.serves)) return undefined
    if (numbers.workerOf !== undefined) {
      // Node.js gives the workers of a debugged primary their own ports.
      const primary = this.inspections.get(numbers.workerOf)
      if (primary === undefined) return undefined
      // A worker writes to the stderr of its primary.
      this.inspections.set(numbers.number, new Inspection(process, primary.notices))
      return { flags: inspectorFlags }
    }
    const place = debuggerOf(options, numbers.index)
    const notices = new InspectorNotices()
    if (options.inspectKids === undefined) {
      this.inspections.set(numbers.number, new Inspection(process, notices))
    }
    return {
      flags: place === undefined ? inspectorFlags : debuggerFlags(place),
      settings: () => ({ debugger: place }),
      scan: (chunk) => notices.scan(chunk),
      strip: (line) => notices.strip(line),
    }
  }

  /** The result of the last examination, if the kid has been silent since then. */
  doing(kid: KidNumber): Occupation | undefined {
    const inspection = this.inspections.get(kid)
    const { found } = inspection ?? {}
    const heardAt = this.#server.parent?.state.kids.get(kid)?.heardAt ?? 0
    if (found === undefined || found.at <= heardAt) {
      return inspection && { missed: '; no stack trace is available' }
    }
    const { stack, call } = found
    return { stack, where: stack.length > 0 ? `in ${guiltyOf(stack)}` : call }
  }

  hear(news: ToldEffect): void {
    if (news.type !== 'gone') return
    this.inspections.delete(news.kid)
    this.#examined.delete(news.kid)
  }

  ready(): void {
    const warning = debuggerWarning(this.#server.options)
    if (warning !== undefined) this.#server.log.warn(warning)
  }

  /**
   * Examines kids that seem blocked. Schedules an extra check if another kid becomes due before
   * `nextTickAt`.
   */
  look(next = performance.now() + lookEvery): void {
    clearTimeout(this.#again)
    const kids = [...(this.#server.parent?.state.kids.values() ?? [])]
    const now = performance.now()
    const able = kids.filter(({ number }) => this.inspections.has(number))
    const suspected = suspects(able, this.#examined, now)
    for (const kid of suspected.kids) {
      this.#examined.set(kid, now)
      void this.inspections.get(kid)?.examine()
    }
    if (suspected.next >= next) return
    this.#again = setTimeout(() => this.look(next), suspected.next - now).unref()
  }

  close(): void {
    clearTimeout(this.#again)
  }
}

attachToServers((server) => new Stacks(server))
