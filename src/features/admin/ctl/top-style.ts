/**
 * Builds coloured lines for `preforkd top` and truncates them to the terminal's width. They stay
 * readable without colour. Pure.
 */

/**
 * SGR codes from the 256-colour palette, which looks the same in every terminal. All are readable
 * on white and on black.
 */
const codes = {
  bold: '1',
  dim: '2',
  chosen: '7',
  good: '1;38;5;29',
  busy: '38;5;32',
  late: '1;38;5;166',
  lost: '1;38;5;196',
} as const
export type Style = keyof typeof codes

/** A piece of a line: plain or styled text. */
export type Part = string | { readonly text: string; readonly style: Style | undefined }

export interface Screen {
  readonly columns: number
  readonly rows: number
  /** Whether to use ANSI colours. */
  readonly colour: boolean
}

/** Renders one screen line, truncated to the terminal's width. */
export function lineOf(parts: readonly Part[], { columns, colour }: Screen): string {
  let room = columns
  return parts
    .map((part) => {
      const { text, style } = typeof part === 'string' ? { text: part, style: undefined } : part
      const cut = [...text].slice(0, room)
      room -= cut.length
      if (!colour || style === undefined || cut.length === 0) return cut.join('')
      return `\x1b[${codes[style]}m${cut.join('')}\x1b[0m`
    })
    .join('')
}

/** Joins items with `separator` and wraps them onto as many lines as needed. */
export function wrapped(facts: readonly Part[], columns: number, blanks = '  '): Part[][] {
  const lines: Part[][] = []
  let used = Number.POSITIVE_INFINITY
  for (const fact of facts) {
    const { length } = [...(typeof fact === 'string' ? fact : fact.text)]
    if (used + blanks.length + length > columns) {
      lines.push([fact])
      used = length
    } else {
      lines.at(-1)?.push(blanks, fact)
      used += blanks.length + length
    }
  }
  return lines
}

/** Word-wraps styled text. */
export function paragraph(text: string, style: Style, columns: number): Part[][] {
  const lines = wrapped(text.split(' '), columns, ' ')
  return lines.map((words) => [{ text: words.join(''), style }])
}
