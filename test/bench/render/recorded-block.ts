/** Reads figures back from a generated block of benchmarks.md. Pure. */

import { noFigure } from './samples.js'

export class RecordedBlock {
  readonly #paragraphs: readonly string[]

  /** @throws Error if the page lacks the block */
  constructor(page: string, name: string) {
    const [, rest] = page.split(`<!-- Made by npm run bench: ${name}. Do not edit. -->\n`)
    if (rest === undefined) throw new Error(`benchmarks.md has no block ${name}`)
    const text = rest.slice(0, rest.indexOf('<!-- end -->'))
    this.#paragraphs = text.trim().split('\n\n')
  }

  /** The paragraphs and tables that start with `opening`. */
  paragraphsWith(opening: string): string[] {
    return this.#paragraphs.filter((each) => each.startsWith(opening)).map((each) => `${each}\n`)
  }

  /** The first group of `pattern`, which sees a space in place of each line break. */
  find(pattern: RegExp): string {
    return pattern.exec(`${this.#paragraphs.join(' ')} `.replaceAll('\n', ' '))?.[1] ?? noFigure
  }

  /** A table is named by its first cell, and so is a row. */
  cell(table: string, row: string, column: string): string {
    const [head = [], ...rows] =
      this.paragraphsWith('|')
        .map(parseTable)
        .find(([titles]) => titles?.[0] === table) ?? []
    return rows.find(([title]) => title === row)?.[head.indexOf(column)] ?? noFigure
  }
}

function parseTable(text: string): string[][] {
  const cellsOf = (line: string) => line.split('|').slice(1, -1)
  return text.split('\n').map((line) => cellsOf(line).map((cell) => cell.trim()))
}
