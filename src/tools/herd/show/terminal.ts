/** Lays out verdicts for a terminal of 80 columns. Pure. */

import { alignColumns } from '../../../common/columns.js'

/** Breaks a paragraph at spaces. */
export function wrapText(text: string): string {
  return text.replace(/(.{1,80}|\S+)(?: +|$)/gy, '$1\n').trimEnd()
}

/** Formats an indented table, with names on the left and right-aligned values. */
export function formatSummaryTable(rows: readonly (readonly string[])[]): string {
  return alignColumns(rows, (column) => column > 0)
    .map((line) => `  ${line}`)
    .join('\n')
}
