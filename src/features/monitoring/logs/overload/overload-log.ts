/** Logs the start and the end of overload episodes. */

import { performance } from 'node:perf_hooks'
import type { OldConnection, ReportedEffect } from '../../../../core/events.js'
import { isOverloadedByWrites } from '../../../../core/listeners/newest-first.js'
import { oldestConnections, totalOverloadMs } from '../../../../core/listeners/overload.js'
import { escapeInvisibleCharacters } from '../../../../parent/kids/kid-output.js'
import type { ParentFeature } from '../../../../parent/loop/features.js'
import type { ParentView } from '../../../../parent/loop/parent-view.js'
import type { LogLine } from '../../../../parent/reporting/log-lines.js'
import {
  createSlotsHint,
  readPoolOccupancy,
  suggestSlots,
} from '../../../../parent/reporting/slots-advice.js'
import type { ServerView } from '../../../../parent/server/server-view.js'
import { withActivityLabels } from '../../../../parent/server/status.js'
import { advanceEpisode, type OverloadEpisode } from './episode.js'
import {
  clientsGivingUpLine,
  overloadEndLine,
  overloadStartLine,
  slotHoldersLine,
  slotShortageLine,
  writeOverloadLine,
} from './overload-lines.js'
import { findSlotHolders, type SlotHolders } from './slot-holders.js'
import { advanceSlotShortage, type KidLoopSample, type SlotShortage } from './slot-shortage.js'

/** The most distinct request names to count. They are bounded because clients choose them. */
const maxRequestNames = 1_000
/** Overloads may begin many times a second, and each question costs every busy kid some lines. */
const minHolderQueryIntervalMs = 500

export class OverloadLog implements ParentFeature {
  readonly #server: ServerView
  readonly #readWaitHistogram: () => number[]
  readonly #readBusyMs: (kid: number) => number | undefined
  #slotShortage: SlotShortage | undefined
  #episode: OverloadEpisode | undefined
  /** The counters at the start of the episode. */
  #baselineCounters = { shed: 0, gaveUp: 0, waits: [] as readonly number[] }
  /** The lines "overload goes on" which this episode has logged. */
  readonly #loggedLines = new Set<LogLine>()
  /** The oldest held connections, as of the last time that connections were waiting. */
  #oldestConnections: readonly OldConnection[] = []
  /** How often each request name was sampled in the kids while connections were waiting. */
  readonly #sampleCountByRequest = new Map<string, number>()
  /** The latest answer of the kids, until this episode has logged one. */
  #slotHolders: SlotHolders | 'logged' | undefined
  #holdersQueriedAt = Number.NEGATIVE_INFINITY

  /**
   * `readWaitHistogram` returns the histogram of all waiting times since startup, and `readBusyMs`
   * how long a kid's event loop has been busy in total.
   */
  constructor(
    server: ServerView,
    readWaitHistogram: () => number[],
    readBusyMs: (kid: number) => number | undefined,
  ) {
    this.#server = server
    this.#readWaitHistogram = readWaitHistogram
    this.#readBusyMs = readBusyMs
  }

  /** The current episode if it has been logged, or else undefined. */
  get loggedEpisode(): OverloadEpisode | undefined {
    return this.#episode?.isLogged ? this.#episode : undefined
  }

  /** The advice for `slots`, while the kids of a logged overload have mostly idle event loops. */
  get suggestedSlots(): number | undefined {
    const { options, parent } = this.#server
    if (this.loggedEpisode === undefined || !this.#slotShortage?.areLoopsIdle) return undefined
    return parent && suggestSlots(options, readPoolOccupancy(parent))
  }

  onEvent(event: ReportedEffect): void {
    switch (event.type) {
      case 'overloadBegan':
      case 'newestFirst':
        this.onTick()
        return
      case 'shed':
        // Do not wait for the tick: the line about these connections must not come first.
        if (this.loggedEpisode === undefined) this.onTick()
        return
      case 'overloadEnded':
        this.#recordEnd()
        return
      case 'stopped':
        if (this.loggedEpisode !== undefined) this.#logSummary(this.loggedEpisode)
        this.#episode = undefined
    }
  }

  onTick(): void {
    const { parent } = this.#server
    if (parent === undefined) return
    const { state } = parent
    const { overload, counters } = state
    const { reportedSince: beganAt } = overload
    const now = performance.now()
    const previousEpisode = this.#episode
    // "overload begins" must not follow the line about a stop.
    if (state.phase !== 'running' && !previousEpisode?.isLogged) return
    if (previousEpisode === undefined) {
      if (beganAt === undefined) return
      this.#baselineCounters = {
        shed: counters.shed,
        gaveUp: counters.gaveUp,
        waits: this.#readWaitHistogram(),
      }
      this.#loggedLines.clear()
      this.#sampleCountByRequest.clear()
      this.#slotHolders = undefined
    }
    const isWaiting = overload.beganAt !== undefined
    if (isWaiting) {
      this.#oldestConnections = withActivityLabels(parent, oldestConnections(state, now))
      this.#sampleActivity(parent)
      void this.#querySlotHolders(now)
    }
    const lastSeenAt = isWaiting && state.phase === 'running' ? now : overload.lastSeenAt
    const reportedEpisode = beganAt === undefined ? undefined : { beganAt, lastSeenAt }
    const lines = [
      ...(state.isNewestFirst ? [clientsGivingUpLine] : []),
      ...(isOverloadedByWrites(state) ? [writeOverloadLine] : []),
    ]
    const isShedding = counters.shed > this.#baselineCounters.shed || lines.length > 0
    this.#episode = advanceEpisode(
      previousEpisode,
      { currentOverload: reportedEpisode, isLosingClients: isShedding },
      now,
      state.settings.timeScale,
    )
    if (this.#episode?.isLogged && !previousEpisode?.isLogged) {
      const { isSingleByDefault } = this.#server.options
      const holders = this.#slotHolders === 'logged' ? undefined : this.#slotHolders
      this.#server.reporter.write(
        overloadStartLine(
          this.#oldestConnections,
          { overload: state.settings.overload, isSingleByDefault },
          holders,
          createSlotsHint(this.#server.options, parent),
        ),
      )
      if (holders !== undefined) this.#slotHolders = 'logged'
    }
    this.#sampleEventLoops(parent, now)
    // The status can withdraw a provisional verdict, but the log cannot.
    if (this.#slotShortage?.areLoopsIdle && !this.#slotShortage.isProvisional)
      lines.push(slotShortageLine)
    for (const line of lines) {
      if (this.#episode === undefined || this.#loggedLines.has(line)) continue
      this.#loggedLines.add(line)
      this.#server.reporter.write(line)
    }
    if (this.#episode === undefined && previousEpisode?.isLogged) this.#logSummary(previousEpisode)
  }

  /** The warning does not wait for the answer, which is usually there a second before it. */
  async #querySlotHolders(now: number): Promise<void> {
    if (this.#hasLoggedHolders || now - this.#holdersQueriedAt < minHolderQueryIntervalMs) return
    this.#holdersQueriedAt = now
    const holders = await findSlotHolders(this.#server)
    const isRunning = this.#server.parent?.state.phase === 'running'
    if (holders === undefined || this.#hasLoggedHolders || !isRunning) return
    if (this.loggedEpisode === undefined) this.#slotHolders = holders
    else {
      this.#slotHolders = 'logged'
      this.#server.reporter.write(slotHoldersLine(holders))
    }
  }

  get #hasLoggedHolders(): boolean {
    return this.#slotHolders === 'logged'
  }

  /** A stop ends an overload between two ticks, so the last tick has not seen all of it. */
  #recordEnd(): void {
    this.#slotShortage = undefined
    if (!this.#hasLoggedHolders) this.#slotHolders = undefined
    if (this.#episode === undefined) return
    const endedAt = this.#server.parent?.state.overload.lastSeenAt ?? 0
    this.#episode = { ...this.#episode, lastSeenAt: Math.max(this.#episode.lastSeenAt, endedAt) }
  }

  /** Samples the event loops while the overload lasts. */
  #sampleEventLoops({ state }: ParentView, now: number): void {
    const { settings, overload } = state
    // The event loop does not show the work of a program, and a blocking kid cannot use more slots.
    if (this.#server.options.serves.kind === 'program' || settings.isSequential) return
    if (overload.reportedSince === undefined) return
    const kids = new Map<number, KidLoopSample>()
    for (const { number, stage, canOvercommit, lastStatusAt } of state.kids.values()) {
      if (stage === 'up' && !canOvercommit)
        kids.set(number, { busyMs: this.#readBusyMs(number), lastStatusAt })
    }
    // No client waits in an abrupt overload, so its whole duration counts.
    const overloadMs = settings.overload === 'abrupt' ? now : totalOverloadMs(state, now)
    const sample = { takenAt: now, overloadMs, kids }
    this.#slotShortage = advanceSlotShortage(this.#slotShortage, sample, settings.timeScale)
  }

  #sampleActivity(parent: ParentView): void {
    for (const { number, held, activeBatches } of parent.state.kids.values()) {
      if (held === 0) continue
      const { tasks = [] } = parent.getKidActivity(number)
      const texts = tasks.map(({ text }) => escapeInvisibleCharacters(text))
      for (const text of texts.length > 0 ? texts : activeBatches.map(({ label }) => label)) {
        // Ignore the query string, so that requests for one page count together.
        const [name = ''] = text.split('?', 1)
        const count = this.#sampleCountByRequest.get(name)
        if (
          name !== '' &&
          (count !== undefined || this.#sampleCountByRequest.size < maxRequestNames)
        )
          this.#sampleCountByRequest.set(name, (count ?? 0) + 1)
      }
    }
  }

  #logSummary({ beganAt, lastSeenAt }: OverloadEpisode): void {
    const { counters, settings } = (this.#server.parent as ParentView).state
    const baseline = this.#baselineCounters
    // An abrupt overload makes no client wait. One that did, waited for a kid to start or to wake.
    const waits = settings.overload === 'abrupt' ? [] : this.#readWaitHistogram()
    this.#server.reporter.write(
      overloadEndLine({
        durationMs: lastSeenAt - beganAt,
        waitHistogram: waits.map((count, bucket) => count - (baseline.waits[bucket] ?? 0)),
        sampleCountByRequest: this.#sampleCountByRequest,
        abandonedCount: counters.gaveUp - baseline.gaveUp,
        shedCount: counters.shed - baseline.shed,
      }),
    )
  }
}
