/**
 * Lists the planned measurements that a run did not take, because it was interrupted or a quick run
 * hit its time limit. Pure.
 */

import type { ResultLine, RunLine } from '../results.js'
import { cellsOf } from './figures.js'

/** Returns sentences for the tables and the report; empty if nothing is missing. */
export function missingOf({ options }: RunLine, lines: readonly ResultLine[]): string[] {
  const cells = cellsOf(lines)
  if (cells.length === 0) return ['This run was interrupted before anything was measured.']
  const roundsOf = (strategy: string) =>
    cells
      .filter((cell) => cell.strategy === strategy)
      .map(({ rounds }) => new Set(rounds.map(({ round }) => round)).size)
  // Unavailable strategies are reported separately.
  const absent = lines.filter((line) => line.type === 'unavailable').map((line) => line.strategy)
  const expected = options.strategies.filter((strategy) => !absent.includes(strategy))
  const never = expected.filter((strategy) => roundsOf(strategy).length === 0)
  const rare = expected.filter((strategy) => Math.min(...roundsOf(strategy)) < options.rounds)
  const shapes = options.shapes.filter((shape) => !cells.some((cell) => cell.shape === shape))
  const whose = rare.length === expected.length ? 'all strategies' : rare.join(', ')
  return [
    ...(never.length === 0
      ? []
      : [`Not measured, because the run was interrupted: ${never.join(', ')}.`]),
    ...(rare.length === 0 ? [] : [`Measured in fewer than ${options.rounds} rounds: ${whose}.`]),
    ...(shapes.length === 0 ? [] : [`Nothing was measured under ${shapes.join(', ')}.`]),
  ]
}
