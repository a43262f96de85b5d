/** Aligned columns and sparkline bars for terminal output. Pure. */

/** A longer cell overflows, so that one huge value does not multiply with the number of rows. */
const maxColumnWidth = 200

/**
 * Formats each row as a line without trailing spaces. `isRight` selects the right-aligned columns,
 * e.g. for numbers.
 */
export function alignColumns(
  rows: readonly (readonly string[])[],
  isRight: (column: number) => boolean = () => false,
): string[] {
  const widths: number[] = []
  for (const row of rows) {
    for (const [column, { length }] of row.entries())
      widths[column] = Math.max(widths[column] ?? 0, Math.min(length, maxColumnWidth))
  }
  const padCell = (text: string, column: number) =>
    isRight(column)
      ? text.padStart(widths[column] as number)
      : text.padEnd(widths[column] as number)
  return rows.map((row) => row.map(padCell).join('  ').trimEnd())
}

/** A table column. Set `isRightAligned` to right-align it, e.g. for numbers. */
export interface Column<Row> {
  readonly title: string
  readonly text: (row: Row) => string
  readonly isRightAligned?: boolean
}

/** Formats a table with a line of titles. Each line ends with a newline. */
export function formatTable<Row>(columns: readonly Column<Row>[], rows: readonly Row[]): string {
  const cells = [
    columns.map(({ title }) => title),
    ...rows.map((row) => columns.map(({ text }) => text(row))),
  ]
  return `${alignColumns(cells, (at) => columns[at]?.isRightAligned === true).join('\n')}\n`
}

const sparklineBars = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'] as const

/** The sparkline character for a fraction from 0 to 1. */
export function sparklineBarFor(fraction: number): string {
  return sparklineBars[Math.max(0, Math.ceil(fraction * sparklineBars.length) - 1)] as string
}
