/** Plans which measurements run in which order, and estimates their duration. Pure. */

import { quickSweepKidCounts, type ShapeName, sweepKidCounts } from './load-shapes.js'
import type { RunLine } from './results.js'
import { seededRandom, shuffle } from './statistics/random.js'
import { baselineStrategy, type StrategyName, strategyByName } from './strategies.js'

/** A unit of work: one herd that is started once and then measured under each of the shapes. */
export interface MeasurementUnit {
  readonly rounds: readonly number[]
  readonly strategy: StrategyName
  readonly kids: number
  readonly shapes: readonly ShapeName[]
}

type PlanOptions = Pick<
  RunLine['options'],
  'kids' | 'rounds' | 'seconds' | 'shapes' | 'strategies' | 'seed' | 'quick'
>

/** A quick run may end before every strategy has run, but a comparison needs these two. */
const strategiesToRunFirst: readonly StrategyName[] = [baselineStrategy, 'preforkd']

/**
 * Whether each herd is started only once, for all its rounds. Starting 64 kids takes ten times as
 * long as a quick measurement. Counts stay comparable, but times drift with the machine's speed.
 */
export function hasConsecutiveRounds({ quick, shapes }: PlanOptions): boolean {
  return quick && shapes.every((shape) => shape === 'sweep')
}

/**
 * Lists all units, round by round. Within a round and kid count, the strategies are shuffled, so
 * that drift in machine speed affects them equally. A quick run starts with the essential
 * strategies.
 */
export function planUnits(options: PlanOptions): MeasurementUnit[] {
  const random = seededRandom(options.seed)
  const sizes = loadShapesByKidCount(options)
  const rounds = Array.from({ length: options.rounds }, (_, i) => i + 1)
  if (hasConsecutiveRounds(options)) {
    // The real servers come first, in case the time runs out.
    return ['server', 'lab'].flatMap((kind) =>
      sizes.flatMap(([kids, shapes]) =>
        options.strategies
          .filter((strategy) => strategyByName(strategy).kind === kind)
          .map((strategy) => ({ rounds, strategy, kids, shapes })),
      ),
    )
  }
  return rounds.flatMap((round) =>
    sizes.flatMap(([kids, shapes]) =>
      prioritizeStrategies(shuffle(options.strategies, random), options.quick && round === 1).map(
        (strategy) => ({ rounds: [round], strategy, kids, shapes }),
      ),
    ),
  )
}

function prioritizeStrategies(strategies: readonly StrategyName[], essentialFirst: boolean) {
  if (!essentialFirst) return strategies
  const isEssential = (name: StrategyName) => strategiesToRunFirst.includes(name)
  return [...strategies.filter(isEssential), ...strategies.filter((name) => !isEssential(name))]
}

function loadShapesByKidCount({ kids, shapes, quick }: PlanOptions): [number, ShapeName[]][] {
  const sweepCounts = quick ? quickSweepKidCounts : sweepKidCounts
  const sizes = new Map<number, ShapeName[]>()
  const addShape = (count: number, shape: ShapeName) => {
    sizes.set(count, [...(sizes.get(count) ?? []), shape])
  }
  for (const shape of shapes) {
    for (const count of shape === 'sweep' ? sweepCounts : kids) addShape(count, shape)
  }
  return [...sizes].sort(([a], [b]) => a - b)
}

/** Initial estimates: the time to start and stop a kid, and the overhead of a measurement. */
const startupMsPerKid = 60
const measurementOverheadMs = 350

/** Estimates how long a unit takes. */
export function estimateDurationMs(
  { kids, shapes, rounds }: MeasurementUnit,
  seconds: number,
): number {
  return (
    200 +
    kids * startupMsPerKid +
    rounds.length * shapes.length * (seconds * 1000 + measurementOverheadMs)
  )
}

/** Estimates the remaining time, scaled by how long the finished units actually took. */
export function estimateRemainingMs(
  done: readonly MeasurementUnit[],
  remainingUnits: readonly MeasurementUnit[],
  seconds: number,
  elapsedMs: number,
): number {
  const estimateTotalMs = (units: readonly MeasurementUnit[]) =>
    units.reduce((sum, unit) => sum + estimateDurationMs(unit, seconds), 0)
  return done.length === 0
    ? estimateTotalMs(remainingUnits)
    : (estimateTotalMs(remainingUnits) * elapsedMs) / estimateTotalMs(done)
}
