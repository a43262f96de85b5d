/** Runs a job at the times of its `schedule`. */

import { once } from 'node:events'
import { UsageError } from '../../../common/errors.js'
import { formatDuration } from '../../../common/format.js'
import type { KidNumber } from '../../../core/id-types.js'
import { type NextRunTimeFinder, parseCron } from '../../../options/cron.js'
import type { Options } from '../../../options/registry.js'
import type { KidExit } from '../../../parent/kids/kid-process.js'
import type { Handover, ParentFeature } from '../../../parent/loop/features.js'
import { withErrorLogging } from '../../../parent/reporting/error-logging.js'
import type {
  RunResult,
  ServerStats,
  StatusSource,
} from '../../../parent/reporting/feature-stats.js'
import { describeExit } from '../../../parent/reporting/log-lines.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import {
  advanceTimetable,
  planTimetableFrom,
  type SchedulePosition,
  type Timetable,
} from './timetable.js'

/** Timers follow the monotonic clock, so only a poll finds a jump of the wall clock. */
const maxPollIntervalMs = 1_000

/** What an upgrade hands over. The keys pass between releases. */
interface ScheduleHandover extends SchedulePosition {
  readonly lastRun: RunResult | undefined
}

/** Does nothing unless the server has a `schedule`. */
export class Schedule implements ParentFeature, StatusSource {
  readonly #server: ServerView
  #findNextRunTime: NextRunTimeFinder = () => undefined
  #timetable: Timetable = { polledAt: 0, lastDueAt: undefined, nextAt: undefined }
  #pollTimer: NodeJS.Timeout | undefined
  #currentRun:
    | { readonly kid: KidNumber; readonly startedAt: number; readonly monotonicStartedAt: number }
    | undefined
  #lastRun: RunResult | undefined

  constructor(server: ServerView) {
    this.#server = server
  }

  checkOptions({ schedule }: Options): [] {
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

  onReady(): void {
    this.#planNextRun()
  }

  onReloadEnded(hasSucceeded: boolean): void {
    if (hasSucceeded) this.#planNextRun()
  }

  /** The new parent cannot see our kids, so it starts only between two runs. */
  prepareChange(change: 'reload' | 'upgrade'): Promise<void> | undefined {
    return change === 'upgrade' && this.#isRunInProgress ? this.#waitForRun() : undefined
  }

  /** The new parent continues from here, so no time is lost or repeated. */
  get handoverState(): ScheduleHandover | undefined {
    const { polledAt, lastDueAt } = this.#timetable
    return this.#isScheduled ? { polledAt, lastDueAt, lastRun: this.#lastRun } : undefined
  }

  /**
   * Starts a run outside the schedule.
   * @throws UsageError if that is not possible now
   */
  runNow(): void {
    if (!this.#isScheduled) throw new UsageError('the server has no schedule')
    if (this.#isRunInProgress) throw new UsageError('the previous run has not ended yet')
    if (!this.#mayStartRun) throw new UsageError(`the server is ${this.#server.state}`)
    this.#startRun('on request')
  }

  onKidExit(kid: KidNumber, end: KidExit): void {
    if (this.#currentRun?.kid !== kid) return
    const { startedAt, monotonicStartedAt } = this.#currentRun
    const { parent, log } = this.#server
    const { code, signal } = end
    // A kid that drains exits with 0, whether or not the job has done its work.
    const { isExitExpected, announcedLeaving } = parent?.state.kids.get(kid) ?? {}
    const wasStopped = end.wasRequested || isExitExpected || announcedLeaving
    const outcome = wasStopped ? 'interrupted' : code === 0 ? 'ok' : 'failed'
    const durationMs = Math.round(performance.now() - monotonicStartedAt)
    this.#currentRun = undefined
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
    clearTimeout(this.#pollTimer)
  }

  serverStats(): ServerStats {
    const { schedule: expression, timeZone } = this.#server.options
    if (expression === undefined) return {}
    const { nextAt } = this.#timetable
    const runningSince = this.#currentRun?.startedAt
    return { schedule: { expression, timeZone, nextAt, runningSince, lastRun: this.#lastRun } }
  }

  get #isScheduled(): boolean {
    return this.#server.options.schedule !== undefined
  }

  /** Workers that a job has forked belong to its run. */
  get #isRunInProgress(): boolean {
    return this.#isScheduled && Boolean(this.#server.parent?.state.kids.size)
  }

  get #mayStartRun(): boolean {
    const { state, parent } = this.#server
    return (state === 'running' || state === 'reloading') && parent?.state.phase === 'running'
  }

  /** Applies the current options. */
  #planNextRun(): void {
    const { options, log } = this.#server
    const { schedule, timeZone } = options
    if (schedule === undefined) return
    const { TZ } = options.env
    if (timeZone === undefined && TZ && !isLocalTimeZone(TZ)) {
      log.warn(
        { event: 'schedule.time_zone_ignored' },
        `the schedule follows the local time: TZ in env (${TZ}) applies only inside the job, so set timeZone too`,
      )
    }
    this.#findNextRunTime = parseCron(schedule, timeZone)
    this.#timetable = planTimetableFrom(this.#timetable, this.#findNextRunTime)
    const { nextAt } = this.#timetable
    if (nextAt === undefined)
      log.warn({ event: 'schedule.exhausted' }, `schedule ${schedule} has no further time`)
    else
      log.info(
        { event: 'schedule.next_run' },
        `next run at ${new Date(nextAt).toISOString()}, by the schedule ${schedule}`,
      )
    this.#schedulePoll(0)
  }

  #schedulePoll(delayMs: number): void {
    clearTimeout(this.#pollTimer)
    const poll = withErrorLogging(this.#server.log, 'following the schedule', () =>
      this.#checkIfRunIsDue(),
    )
    this.#pollTimer = setTimeout(poll, delayMs).unref()
  }

  #checkIfRunIsDue(): void {
    this.#schedulePoll(maxPollIntervalMs)
    // While the server is parked or upgrading, a time that comes stays due.
    if (!this.#mayStartRun && !this.#isRunInProgress) return
    const now = Date.now()
    const { timetable, isDue } = advanceTimetable(this.#timetable, now, this.#findNextRunTime)
    this.#timetable = timetable
    const untilNextMs = (timetable.nextAt ?? Number.POSITIVE_INFINITY) - now
    if (untilNextMs < maxPollIntervalMs) this.#schedulePoll(untilNextMs)
    if (!isDue) return
    if (this.#isRunInProgress)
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
    this.#currentRun = { kid, startedAt: Date.now(), monotonicStartedAt: performance.now() }
    log.info({ event: 'schedule.run_started', kid }, `run started ${cause}`)
    parent.dispatch({ type: 'run' })
  }

  async #waitForRun(): Promise<void> {
    const server = this.#server
    const message = 'upgrade: waiting for the current run to end'
    server.log.info({ event: 'upgrade.waiting' }, message)
    server.reporter.emit('slowStart', { kid: this.#currentRun?.kid, message })
    while (this.#isRunInProgress) await once(server, 'gone')
  }
}

/** Compares canonical names, because a zone may have several: Asia/Kolkata is Asia/Calcutta. */
function isLocalTimeZone(name: string): boolean {
  if (name === process.env.TZ) return true
  const resolveZone = (timeZone?: string) =>
    Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone
  try {
    return resolveZone(name.replace(/^:/, '')) === resolveZone()
  } catch {
    // TZ may also be a POSIX rule or a path, which Intl rejects.
    return false
  }
}
