/** Markdown formatting for the generated docs. */

/** Formats a table with aligned columns, as a Markdown formatter would. */
export function markdownTable(
  head: readonly string[],
  rows: readonly (readonly string[])[],
): string {
  const cells = [head, ...rows].map((row) =>
    row.map((cell) => cell.replaceAll(/\s+/g, ' ').replaceAll('|', '\\|')),
  )
  const widths = head.map((_, i) => Math.max(...cells.map((row) => row[i]?.length ?? 0)))
  const line = (row: readonly string[]) =>
    `| ${row.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join(' | ')} |\n`
  const [first = [], ...rest] = cells.map(line)
  return [first, line(widths.map((width) => '-'.repeat(width))), ...rest].join('')
}

/**
 * Units that must not be split across lines: inline code, and a word followed by a token that would
 * start a list or heading.
 */
const unbreakableUnits = /(?:`[^`]{1,70}`|\S)+(?:\s+(?:[-+*#]|\d+\.)(?=\s))*/g

/** Formats a list, with each item wrapped. */
export function markdownList(items: readonly string[]): string {
  return items.map((item) => wrapText(item, '- ')).join('')
}

/** Formats names as inline code, separated by commas. */
export function codeList(names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(', ')
}

/** Wraps text at 80 columns and keeps its paragraphs. `bullet` makes it a list item. */
export function wrapText(text: string, bullet = ''): string {
  const indent = ' '.repeat(bullet.length)
  const paragraphs = text.split(/\n\s*\n/).map((paragraph) => {
    const lines = ['']
    for (const word of paragraph.match(unbreakableUnits) ?? []) {
      const unit = word.replaceAll(/\s+/g, ' ')
      const line = lines.at(-1)
      if (line === '') lines.splice(-1, 1, unit)
      else if (`${indent}${line} ${unit}`.length > 80) lines.push(unit)
      else lines.splice(-1, 1, `${line} ${unit}`)
    }
    return lines.map((line) => `${indent}${line}\n`).join('')
  })
  return bullet + paragraphs.join('\n').slice(bullet.length)
}
