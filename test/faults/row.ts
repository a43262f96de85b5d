/** The types for a row of the fault matrix: one fault, how to inject it, and what to assert. */

import type { Bed } from './bed.js'
import { type Column, needsOf } from './columns.js'
import { missing, type Need } from './needs.js'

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

interface About {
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

export type Without = Readonly<Partial<Record<Column, string>>>

/** A row that has an implementation. */
export interface BuiltRow extends About {
  /** System requirements. If one is missing, the row is counted as skipped. */
  readonly needs?: readonly Need[]
  /** The columns to skip, with the reasons. The row runs in all others. */
  readonly without?: Without
  /** Included in `npm run test:all`. */
  readonly quick?: true
  /** The row suspends the parent, so its event loop stalls must not be attributed to preforkd. */
  readonly halts?: true
  /** The row changes machine-wide state, so no other row may run concurrently. */
  readonly alone?: true
  /** Caps the number of repeats for a slow row. */
  readonly repeats?: number
  /**
   * Starts a server, injects the fault and makes the row's own assertions. The invariants common to
   * all rows are checked afterwards.
   */
  run(bed: Bed): Promise<void>
}

/** A row about a feature that preforkd does not have. */
export interface UnbuiltRow extends About {
  /** Why the row has no implementation. */
  readonly notBuilt: string
}

export type Row = BuiltRow | UnbuiltRow

/** The display title of a row in a column. */
export function titleOf({ number, part, fault }: Row, column: Column = 'plain'): string {
  const words = [...(part === undefined ? [] : [part]), ...(column === 'plain' ? [] : [column])]
  return `row ${number}${words.length === 0 ? '' : ` (${words.join('; ')})`}: ${fault}`
}

/** Returns why a row is skipped in a column on this machine, or undefined if it runs. */
export function whyNot(row: Row, column: Column): string | undefined {
  if ('notBuilt' in row) return `not built: ${row.notBuilt}`
  const lacks = missing([...(row.needs ?? []), ...(needsOf[column] ?? [])])
  return row.without?.[column] ?? (lacks.length > 0 ? `without ${lacks.join(' and ')}` : undefined)
}
