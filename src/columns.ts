/** Aligned columns and sparkline bars for terminal output. Pure. */

/**
 * Formats each row as a line without trailing spaces. `isRight` selects the right-aligned columns,
 * e.g. for numbers.
 */
export function aligned(
  rows: readonly (readonly string[])[],
  isRight: (column: number) => boolean = () => false,
): string[] {
  const widths: number[] = []
  for (const row of rows) {
    for (const [at, { length }] of row.entries()) widths[at] = Math.max(widths[at] ?? 0, length)
  }
  const pad = (text: string, at: number) =>
    isRight(at) ? text.padStart(widths[at] as number) : text.padEnd(widths[at] as number)
  return rows.map((row) => row.map(pad).join('  ').trimEnd())
}

const bars = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'] as const

/** The sparkline character for a fraction from 0 to 1. */
export function barOf(part: number): string {
  return bars[Math.max(0, Math.ceil(part * bars.length) - 1)] as string
}
