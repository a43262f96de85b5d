/**
 * Lists the planned measurements that a run did not take, because it was interrupted or a quick run
 * hit its time limit. Pure.
 */

import { pluralize } from '../../../common/format.js'
import { MAX_LAB_KIDS } from '../load-shapes.js'
import { planUnits } from '../plan.js'
import type { ResultLine, RunLine } from '../results.js'
import { groupMeasurements } from './aggregate.js'

/** Returns sentences for the tables and the report; empty if nothing is missing. */
export function describeMissingMeasurements(
  { options }: RunLine,
  lines: readonly ResultLine[],
): string[] {
  const cells = groupMeasurements(lines)
  const roundCounts = (strategy: string) =>
    cells
      .filter((cell) => cell.strategy === strategy)
      .map(({ measurements }) => new Set(measurements.map(({ round }) => round)).size)
  // Unavailable strategies are reported separately.
  const unavailableStrategies = lines
    .filter((line) => line.type === 'unavailable')
    .map((line) => line.strategy)
  const expectedStrategies = options.strategies.filter(
    (strategy) => !unavailableStrategies.includes(strategy),
  )
  if (expectedStrategies.length === 0)
    return cells.length === 0 ? ['Nothing was measured, because no strategy could run.'] : []
  const cause = options.quick ? 'ran out of time or was interrupted' : 'was interrupted'
  if (cells.length === 0) return [`This run ${cause} before anything was measured.`]
  const unmeasuredStrategies = expectedStrategies.filter(
    (strategy) => roundCounts(strategy).length === 0,
  )
  const incompleteStrategies = expectedStrategies.filter(
    (strategy) => Math.min(...roundCounts(strategy)) < options.rounds,
  )
  const shapes = options.shapes.filter((shape) => !cells.some((cell) => cell.shape === shape))
  const incompleteNames =
    incompleteStrategies.length === expectedStrategies.length
      ? 'all strategies'
      : incompleteStrategies.join(', ')
  const sweep = cells.filter(({ shape }) => shape === 'sweep')
  const shortSweeps = expectedStrategies.filter((strategy) => {
    const sizes = sweep.filter((cell) => cell.strategy === strategy).map(({ kids }) => kids)
    return sizes.length > 0 && !sizes.includes(MAX_LAB_KIDS)
  })
  const notes: string[] = []
  if (shortSweeps.length > 0)
    notes.push(`The sweep ended before ${MAX_LAB_KIDS} kids: ${shortSweeps.join(', ')}.`)
  if (unmeasuredStrategies.length > 0)
    notes.push(`Not measured, because the run ${cause}: ${unmeasuredStrategies.join(', ')}.`)
  if (incompleteStrategies.length > 0)
    notes.push(`Measured in fewer than ${options.rounds} rounds: ${incompleteNames}.`)
  if (shapes.length > 0) notes.push(`Nothing was measured under ${shapes.join(', ')}.`)
  if (notes.length > 0) return notes
  // What remains is a run that ended within its only round, or between two kid counts.
  const plannedUnits = planUnits({ ...options, strategies: expectedStrategies, rounds: 1 })
  const gaps = plannedUnits.filter(({ strategy, kids, shapes }) => {
    const measured = cells.filter((cell) => cell.strategy === strategy && cell.kids === kids)
    return measured.length < shapes.length
  })
  const names = gaps.map(({ strategy, kids }) => `${strategy} with ${pluralize(kids, 'kid')}`)
  return names.length === 0
    ? []
    : [`Measurements are missing, because the run ${cause}: ${names.join(', ')}.`]
}
