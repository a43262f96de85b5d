/** Runs a job at the times of its `schedule`. */

import { once } from 'node:events'
import { UsageError } from '../../common/errors.js'
import { formatDuration } from '../../common/format.js'
import type { KidNumber } from '../../core/numbers.js'
import { type NextTime, parseCron } from '../../options/cron.js'
import type { Options } from '../../options/registry.js'
import type { KidExit } from '../../parent/kids/kid-process.js'
import type { Handover, ParentFeature } from '../../parent/loop/features.js'
import type { RunResult, ServerFigures, StatusSource } from '../../parent/reporting/figures.js'
import { guard } from '../../parent/reporting/guard.js'
import { describeExit } from '../../parent/reporting/log-lines.js'
import type { ServerView } from '../../parent/server/server-view.js'
import { advance, type Position, planFrom, type Timetable } from './timetable.js'

/** Timers follow the monotonic clock, so only a poll finds a jump of the wall clock. */
const maxPollIntervalMs = 1_000

/** What an upgrade hands over. The keys pass between releases. */
interface ScheduleHandover extends Position {
  readonly lastRun: RunResult | undefined
}

/** Does nothing unless the server has a `schedule`. */
export class Schedule implements ParentFeature, StatusSource {
  readonly #server: ServerView
  #nextTime: NextTime = () => undefined
  #timetable: Timetable = { polledAt: 0, lastDueAt: undefined, nextAt: undefined }
  #timer: NodeJS.Timeout | undefined
  #run: { readonly kid: KidNumber; readonly startedAt: number; readonly since: number } | undefined
  #lastRun: RunResult | undefined

  constructor(server: ServerView) {
    this.#server = server
  }

  check({ schedule }: Options): [] {
    if ((schedule !== undefined) === this.#isScheduled) return []
    throw new UsageError(
      'a reload cannot add or remove schedule: stop the server, and start it again',
    )
  }

  async open(handover: Handover | undefined): Promise<void> {
    const inherited = handover?.schedule as ScheduleHandover | undefined
    const { polledAt = Date.now(), lastDueAt, lastRun } = inherited ?? {}
    this.#timetable = { polledAt, lastDueAt, nextAt: undefined }
    this.#lastRun = lastRun
  }

  ready(): void {
    this.#plan()
  }

  reloaded(hasSucceeded: boolean): void {
    if (hasSucceeded) this.#plan()
  }

  /** The new parent cannot see our kids, so it starts only between two runs. */
  prepare(change: 'reload' | 'upgrade'): Promise<void> | undefined {
    return change === 'upgrade' && this.#isBusy ? this.#waitForRun() : undefined
  }

  /** The new parent continues from here, so no time is lost or repeated. */
  get handover(): ScheduleHandover | undefined {
    const { polledAt, lastDueAt } = this.#timetable
    return this.#isScheduled ? { polledAt, lastDueAt, lastRun: this.#lastRun } : undefined
  }

  /** Starts a run outside the schedule. @throws UsageError if that is not possible now */
  runNow(): void {
    if (!this.#isScheduled) throw new UsageError('the server has no schedule')
    if (this.#isBusy) throw new UsageError('the previous run has not ended yet')
    if (!this.#mayStart) throw new UsageError(`the server is ${this.#server.state}`)
    this.#startRun('on request')
  }

  ended(kid: KidNumber, end: KidExit): void {
    if (this.#run?.kid !== kid) return
    const { startedAt, since } = this.#run
    const { parent, log } = this.#server
    const { code, signal } = end
    // A kid that drains exits with 0, whether or not the job has done its work.
    const { isExitExpected, announcedLeaving } = parent?.state.kids.get(kid) ?? {}
    const wasStopped = end.wasRequested || isExitExpected || announcedLeaving
    const outcome = wasStopped ? 'interrupted' : code === 0 ? 'ok' : 'failed'
    const durationMs = Math.round(performance.now() - since)
    this.#run = undefined
    this.#lastRun = { startedAt, durationMs, outcome, code, signal }
    const fields = { kid, code, signal, durationMs }
    const duration = `after ${formatDuration(durationMs, 'seconds')}`
    if (outcome === 'ok')
      log.info({ event: 'schedule.run_finished', ...fields }, `run finished ${duration}`)
    else if (outcome === 'interrupted')
      log.warn({ event: 'schedule.run_interrupted', ...fields }, `run was interrupted ${duration}`)
    else
      log.error(
        { event: 'schedule.run_failed', ...fields },
        `run failed ${duration}: it ended ${describeExit(end)}`,
      )
  }

  close(): void {
    clearTimeout(this.#timer)
  }

  serverFigures(): ServerFigures {
    const { schedule: expression, timeZone } = this.#server.options
    if (expression === undefined) return {}
    const { nextAt } = this.#timetable
    const runningSince = this.#run?.startedAt
    return { schedule: { expression, timeZone, nextAt, runningSince, lastRun: this.#lastRun } }
  }

  get #isScheduled(): boolean {
    return this.#server.options.schedule !== undefined
  }

  /** Workers that a job has forked belong to its run. */
  get #isBusy(): boolean {
    return this.#isScheduled && Boolean(this.#server.parent?.state.kids.size)
  }

  get #mayStart(): boolean {
    const { state, parent } = this.#server
    return (state === 'running' || state === 'reloading') && parent?.state.phase === 'running'
  }

  /** Applies the current options. */
  #plan(): void {
    const { options, log } = this.#server
    const { schedule, timeZone } = options
    if (schedule === undefined) return
    this.#nextTime = parseCron(schedule, timeZone)
    this.#timetable = planFrom(this.#timetable, this.#nextTime)
    const { nextAt } = this.#timetable
    if (nextAt === undefined)
      log.warn({ event: 'schedule.exhausted' }, `schedule ${schedule} has no further time`)
    else
      log.info(
        { event: 'schedule.next_run' },
        `next run at ${new Date(nextAt).toISOString()}, by the schedule ${schedule}`,
      )
    this.#pollIn(0)
  }

  #pollIn(delayMs: number): void {
    clearTimeout(this.#timer)
    const poll = guard(this.#server.log, 'following the schedule', () => this.#poll())
    this.#timer = setTimeout(poll, delayMs).unref()
  }

  #poll(): void {
    this.#pollIn(maxPollIntervalMs)
    // While the server is parked or upgrading, a time that comes stays due.
    if (!this.#mayStart && !this.#isBusy) return
    const now = Date.now()
    const { timetable, isDue } = advance(this.#timetable, now, this.#nextTime)
    this.#timetable = timetable
    const untilNextMs = (timetable.nextAt ?? Number.POSITIVE_INFINITY) - now
    if (untilNextMs < maxPollIntervalMs) this.#pollIn(untilNextMs)
    if (!isDue) return
    if (this.#isBusy)
      this.#server.log.warn(
        { event: 'schedule.run_skipped' },
        'run skipped: the previous one has not ended yet',
      )
    else this.#startRun('on schedule')
  }

  #startRun(cause: string): void {
    const { parent, log } = this.#server
    if (parent === undefined) return
    const kid = parent.state.numbers.nextKid
    this.#run = { kid, startedAt: Date.now(), since: performance.now() }
    log.info({ event: 'schedule.run_started', kid }, `run started ${cause}`)
    parent.dispatch({ type: 'run' })
  }

  async #waitForRun(): Promise<void> {
    const server = this.#server
    const message = 'upgrade: waiting for the current run to end'
    server.log.info({ event: 'upgrade.waiting' }, message)
    server.reporter.emit('slowStart', { kid: this.#run?.kid, message })
    while (this.#isBusy) await once(server, 'gone')
  }
}
