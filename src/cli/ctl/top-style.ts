/**
 * Builds coloured lines for `preforkd top` and truncates them to the terminal's width. They stay
 * readable without colour. Pure.
 */

/**
 * SGR codes from the 256-colour palette, which looks the same in every terminal. All are readable
 * on white and on black.
 */
const sgrCodes = {
  bold: '1',
  dim: '2',
  chosen: '7',
  good: '1;38;5;29',
  busy: '38;5;32',
  late: '1;38;5;166',
  lost: '1;38;5;196',
} as const
export type TextStyle = keyof typeof sgrCodes

/** A piece of a line: plain or styled text. */
export type TextSpan = string | { readonly text: string; readonly style: TextStyle | undefined }

export interface TerminalScreen {
  readonly columns: number
  readonly rows: number
  /** Whether to use ANSI colours. */
  readonly hasColors: boolean
}

/** Renders one screen line, truncated to the terminal's width. */
export function renderLine(
  parts: readonly TextSpan[],
  { columns, hasColors }: TerminalScreen,
): string {
  let remainingColumns = columns
  return parts
    .map((part) => {
      const { text, style } = typeof part === 'string' ? { text: part, style: undefined } : part
      const visibleChars = [...text].slice(0, remainingColumns)
      remainingColumns -= visibleChars.length
      if (!hasColors || style === undefined || visibleChars.length === 0)
        return visibleChars.join('')
      return `\x1b[${sgrCodes[style]}m${visibleChars.join('')}\x1b[0m`
    })
    .join('')
}

/** Joins items with `separator` and wraps them onto as many lines as needed. */
export function wrapSpans(
  items: readonly TextSpan[],
  columns: number,
  separator = '  ',
): TextSpan[][] {
  const lines: TextSpan[][] = []
  let usedColumns = Number.POSITIVE_INFINITY
  for (const item of items) {
    const { length } = [...(typeof item === 'string' ? item : item.text)]
    if (usedColumns + separator.length + length > columns) {
      lines.push([item])
      usedColumns = length
    } else {
      lines.at(-1)?.push(separator, item)
      usedColumns += separator.length + length
    }
  }
  return lines
}

/** Word-wraps styled text. */
export function wrapParagraph(text: string, style: TextStyle, columns: number): TextSpan[][] {
  const lines = wrapSpans(text.split(' '), columns, ' ')
  return lines.map((words) => [{ text: words.join(''), style }])
}
