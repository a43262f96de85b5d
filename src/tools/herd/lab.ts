/** Runs the lab: measures each unit in turn and emits its records. */

import { firstLineOfError, PreforkdError } from '../../common/errors.js'
import { startHerd } from './herd-processes.js'
import { ClientProcess, LoadClientError } from './lab/client-process.js'
import { describeRun, explainUnavailableStrategy } from './machine.js'
import { measureStrategy, warmUpServer } from './measure.js'
import { estimateRemainingMs, type MeasurementUnit, planUnits } from './plan.js'
import type { ResultLine, RunLine } from './results.js'
import { type StrategyName, strategyByName } from './strategies.js'
import { recordTimeline } from './timeline.js'

/** Time limit of a --quick run. Units that would exceed it are skipped. */
const quickRunLimitMs = 52_000

/** The progress of a run. */
export interface Progress {
  readonly unit: MeasurementUnit
  readonly doneCount: number
  readonly totalCount: number
  /** The estimated remaining time. */
  readonly remainingMs: number
}

interface LabCallbacks {
  /** Called with each record. The first record describes the run. */
  onResultLine(line: ResultLine): void
  /** Called before each unit. */
  onProgress(progress: Progress): void
}

/**
 * Runs the lab. An abort ends it early and keeps the records so far. No process is left behind in
 * any case. A strategy that fails is reported as unavailable and skipped from then on.
 * @throws InternalError if the load client fails
 */
export async function runLab(
  options: RunLine['options'],
  callbacks: LabCallbacks,
  signal: AbortSignal,
): Promise<void> {
  const unavailableReasons = new Map<StrategyName, string>()
  for (const strategy of options.strategies) {
    const reason = explainUnavailableStrategy(strategy)
    if (reason !== undefined) unavailableReasons.set(strategy, reason)
  }
  const strategies = options.strategies.filter((name) => !unavailableReasons.has(name))
  callbacks.onResultLine(describeRun({ ...options, strategies }))
  for (const [strategy, reason] of unavailableReasons)
    callbacks.onResultLine({ type: 'unavailable', strategy, reason })
  const client = new ClientProcess()
  try {
    await new LabRun({ ...options, strategies }, callbacks, client, signal).measureAll()
  } catch (error) {
    if (!signal.aborted) throw error
  } finally {
    await client.stop()
  }
}

class LabRun {
  readonly #options: RunLine['options']
  readonly #callbacks: LabCallbacks
  readonly #client: ClientProcess
  readonly #signal: AbortSignal
  readonly #timelinesRecorded = new Set<StrategyName>()
  readonly #failedStrategies = new Set<StrategyName>()
  readonly #startedAt = performance.now()
  #measurementNumber = 0

  constructor(
    options: RunLine['options'],
    callbacks: LabCallbacks,
    client: ClientProcess,
    signal: AbortSignal,
  ) {
    this.#options = options
    this.#callbacks = callbacks
    this.#client = client
    this.#signal = signal
  }

  async measureAll(): Promise<void> {
    const units = planUnits(this.#options)
    const { seconds, quick } = this.#options
    for (const [i, unit] of units.entries()) {
      if (this.#failedStrategies.has(unit.strategy)) continue
      const elapsed = performance.now() - this.#startedAt
      const estimateMs = (remaining: readonly MeasurementUnit[]) =>
        estimateRemainingMs(units.slice(0, i), remaining, seconds, elapsed)
      if (quick && elapsed + estimateMs([unit]) > quickRunLimitMs) return
      const remainingMs = estimateMs(units.slice(i))
      this.#callbacks.onProgress({ unit, doneCount: i, totalCount: units.length, remainingMs })
      await this.#measureUnit(unit)
    }
  }

  async #measureUnit(unit: MeasurementUnit): Promise<void> {
    try {
      await this.#measureOrThrow(unit)
    } catch (error) {
      if (
        this.#signal.aborted ||
        error instanceof LoadClientError ||
        !(error instanceof PreforkdError)
      )
        throw error
      const { strategy } = unit
      this.#failedStrategies.add(strategy)
      const cause = typeof error.cause === 'string' ? error.cause : ''
      const reason = cause === '' ? firstLineOfError(error) : `${firstLineOfError(error)}: ${cause}`
      this.#callbacks.onResultLine({ type: 'unavailable', strategy, reason })
    }
  }

  async #measureOrThrow({ strategy, kids, rounds, shapes }: MeasurementUnit): Promise<void> {
    const { seed } = this.#options
    const herd = await startHerd(strategy, kids, this.#signal)
    try {
      if (strategyByName(strategy).kind === 'server')
        await warmUpServer(herd, this.#client, this.#options, this.#signal)
      const steps = rounds.flatMap((round) => shapes.map((shape) => ({ round, shape })))
      for (const { round, shape } of steps) {
        const order = ++this.#measurementNumber
        // All strategies in a round get the same seed, and so the same arrival times.
        const params = { ...this.#options, strategy, shape, kids, round, order, seed: seed + round }
        const line = await measureStrategy(herd, this.#client, params, this.#signal)
        this.#callbacks.onResultLine(line)
      }
      if (kids === this.#options.kids[0] && !this.#timelinesRecorded.has(strategy)) {
        this.#timelinesRecorded.add(strategy)
        this.#callbacks.onResultLine(await recordTimeline(herd, strategy, this.#signal))
      }
    } finally {
      await herd.stop()
    }
  }
}
