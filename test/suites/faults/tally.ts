/**
 * Collects the results of a fault matrix run, and formats them as a table by group and as
 * measurements for the docs.
 */

import { type Column, columns } from './columns.js'
import { groups, type Row } from './row.js'
import type { RowResult } from './run-row.js'
import { sum } from './slope.js'

/**
 * The result of a row in a column: how often the fault was injected and survived, or why it was
 * skipped.
 */
interface Cell {
  readonly row: Row
  readonly column: Column
  injected: number
  survived: number
  skipped?: string
}

export const tableHead = ['group', 'faults', ...columns, 'runs'] as const

/** The measurements that are counts, not durations. */
const countMeasurements: ReadonlySet<string> = new Set([
  'false kills',
  'generations of 1000 HUPs',
  'log lines dropped',
  'served over the upgrades',
])

export class Tally {
  /** The client outcomes, summed over all rows. */
  readonly #countByOutcome: Record<string, number> = {}
  /** All values of each measurement. */
  readonly #valuesByMeasurement = new Map<string, number[]>()
  readonly #cells: Cell[] = []

  skip(row: Row, column: Column, reason: string): void {
    this.#cells.push({ row, column, injected: 0, survived: 0, skipped: reason })
  }

  record(row: Row, column: Column, { violations, clients, servedTwice, figures }: RowResult): void {
    let cell = this.#cells.find((each) => each.row === row && each.column === column)
    if (cell === undefined) {
      cell = { row, column, injected: 0, survived: 0 }
      this.#cells.push(cell)
    }
    cell.injected++
    if (violations.length === 0) cell.survived++
    const connections = {
      offered: clients.sent,
      ok: clients.answered,
      'dropped by the test itself': clients.left,
      'lost, explained': sum(Object.values(clients.explained)),
      'lost, unexplained': sum(Object.values(clients.unexplained)),
      'served twice': servedTwice,
    }
    for (const [what, count] of Object.entries(connections)) {
      const name = `connections ${what}`
      this.#countByOutcome[name] = (this.#countByOutcome[name] ?? 0) + count
    }
    // In the other columns, durations include the cost of a reload or of TLS.
    if (column !== 'plain') return
    const hasArtificialStalls =
      'run' in row && (row.suspendsParent || row.needs?.includes('strace'))
    for (const [name, value] of Object.entries(figures)) {
      if (hasArtificialStalls && name.startsWith('largest stall')) continue
      this.#valuesByMeasurement.set(name, [...(this.#valuesByMeasurement.get(name) ?? []), value])
    }
  }

  get failed(): boolean {
    return this.#cells.some(({ injected, survived }) => survived < injected)
  }

  /**
   * For each group and column, how many faults (row numbers) were survived out of how many. A fault
   * counts as survived only if all its parts passed every time.
   */
  table(): string[][] {
    const letters = [...Object.keys(groups), 'all']
    const lines = letters.map((letter) => {
      const cells = this.#cells.filter(({ row }) => letter === 'all' || row.group === letter)
      const countFaults = (some: readonly Cell[]) => new Set(some.map(({ row }) => row.number)).size
      const shares = columns.map((column) => {
        const columnCells = cells.filter((cell) => cell.column === column && cell.injected > 0)
        const failedCount = countFaults(
          columnCells.filter(({ survived, injected }) => survived < injected),
        )
        return `${countFaults(columnCells) - failedCount} of ${countFaults(columnCells)}`
      })
      const runs = sum(cells.map(({ injected }) => injected))
      return [letter, `${countFaults(cells)}`, ...shares, `${runs}`]
    })
    return [[...tableHead], ...lines]
  }

  /** The numbers of the skipped rows, by column and reason. */
  skippedRows(): Record<string, string> {
    const rows = new Map<string, Set<number>>()
    for (const { row, column, skipped } of this.#cells) {
      if (skipped === undefined) continue
      const reason = `${column}: ${skipped}`
      rows.set(reason, (rows.get(reason) ?? new Set()).add(row.number))
    }
    return Object.fromEntries(
      [...rows].map(([reason, numbers]) => [reason, [...numbers].join(' ')]),
    )
  }

  toString(): string {
    const cells = this.table().map(([letter = '', ...others]) => [
      `${letter} ${groups[letter as keyof typeof groups] ?? ''}`,
      ...others,
    ])
    const widths = tableHead.map((_, i) => Math.max(...cells.map((row) => row[i]?.length ?? 0)))
    const table = cells.map((row) => row.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join('  '))
    const skippedRows = Object.entries(this.skippedRows()).map(
      ([reason, numbers]) => `${reason}: ${numbers}`,
    )
    return [...table, ...(skippedRows.length > 0 ? ['', 'not run:', ...skippedRows] : [])].join(
      '\n',
    )
  }

  /** All results as name-value pairs: see results.ts. */
  figures(): Record<string, number | string> {
    const figures: Record<string, number | string> = {}
    const [, ...lines] = this.table()
    for (const [letter, ...cells] of lines) {
      for (const [i, cell] of cells.entries()) figures[`${letter} ${tableHead[i + 1]}`] = cell
    }
    Object.assign(figures, this.#countByOutcome)
    for (const [name, values] of this.#valuesByMeasurement) {
      values.sort((a, b) => a - b)
      if (name === 'restarts') figures['kids that died of it, and were replaced'] = sum(values)
      else {
        const percentile = (share: number) =>
          values[Math.floor((values.length - 1) * share)]?.toFixed(0)
        const unit = countMeasurements.has(name) ? '' : ' ms'
        figures[name] = `${percentile(0.5)}${unit}, at most ${percentile(1)}${unit}`
      }
    }
    for (const [reason, numbers] of Object.entries(this.skippedRows()))
      figures[`not run, ${reason}`] = numbers
    return figures
  }
}
