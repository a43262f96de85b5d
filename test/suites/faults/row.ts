/** The types for a row of the fault matrix: one fault, how to inject it, and what to assert. */

import { type Column, columnRequirements } from './columns.js'
import { missingRequirements, type Requirement } from './requirements.js'
import type { TestBed } from './test-bed.js'

/** The groups of the matrix, in order. */
export const groups = {
  A: 'kid processes',
  B: 'lines of hostile kids',
  C: 'shared listeners',
  D: 'system calls that fail',
  E: 'clients',
  F: 'signals and stops',
  G: 'restarts, activation, files',
} as const

export type Group = keyof typeof groups

interface RowInfo {
  /** The row's number in the matrix. */
  readonly number: number
  readonly group: Group
  /** What goes wrong. Together with the number, this is the test's title. */
  readonly fault: string
  /** How the fault is injected, in a few words. */
  readonly inject: string
  /** Distinguishes rows that share a number. */
  readonly part?: string
}

export type SkippedColumns = Readonly<Partial<Record<Column, string>>>

/** A row that has an implementation. */
export interface RunnableRow extends RowInfo {
  /** System requirements. If one is missing, the row is counted as skipped. */
  readonly needs?: readonly Requirement[]
  /** The columns to skip, with the reasons. The row runs in all others. */
  readonly skipColumns?: SkippedColumns
  /** Included in `npm test -- --all`. */
  readonly quick?: true
  /** The row suspends the parent, so its event loop stalls must not be attributed to preforkd. */
  readonly suspendsParent?: true
  /** The row changes machine-wide state, so no other row may run concurrently. */
  readonly exclusive?: true
  /** Caps the number of repeats for a slow row. */
  readonly repeats?: number
  /**
   * Starts a server, injects the fault and makes the row's own assertions. The invariants common to
   * all rows are checked afterwards.
   */
  run(testBed: TestBed): Promise<void>
}

/** A row about a feature that preforkd does not have. */
export interface UnimplementedRow extends RowInfo {
  /** Why the row has no implementation. */
  readonly notBuilt: string
}

export type Row = RunnableRow | UnimplementedRow

/** The display title of a row in a column. */
export function rowTitle({ number, part, fault }: Row, column: Column = 'plain'): string {
  const qualifiers = [
    ...(part === undefined ? [] : [part]),
    ...(column === 'plain' ? [] : [column]),
  ]
  return `row ${number}${qualifiers.length === 0 ? '' : ` (${qualifiers.join('; ')})`}: ${fault}`
}

/** Returns why a row is skipped in a column on this machine, or undefined if it runs. */
export function skipReason(row: Row, column: Column): string | undefined {
  if ('notBuilt' in row) return `not built: ${row.notBuilt}`
  const unmetRequirements = missingRequirements([
    ...(row.needs ?? []),
    ...(columnRequirements[column] ?? []),
  ])
  return (
    row.skipColumns?.[column] ??
    (unmetRequirements.length > 0 ? `without ${unmetRequirements.join(' and ')}` : undefined)
  )
}
