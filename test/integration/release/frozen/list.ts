/** Reads frozen.txt, and compares its lines with what exists today. */

import { appendFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { currentCheckout } from '../releases.js'

const listFile = join(currentCheckout, 'test/integration/release/frozen/frozen.txt')

export function readFrozenLines(): string[] {
  const lines = readFileSync(listFile, 'utf8').split('\n')
  return lines.filter((line) => line !== '' && !line.startsWith('#'))
}

/** Appends those of `lines` that the list does not cover yet. */
export function freezeLines(lines: readonly string[]): void {
  const addedLines = [...findMissing(lines, readFrozenLines()).keys()].sort()
  appendFileSync(listFile, addedLines.map((line) => `${line}\n`).join(''))
}

/** Splits a line such as `label { a, b }`. A line without braces has no members. */
function parse(line: string): { label: string; members: string[] } {
  const [, label = line, members] = /^(.*) \{ (.*) \}$/.exec(line) ?? []
  return { label, members: members?.split(', ') ?? [] }
}

/** Returns what `present` lacks of each line: the whole line, or the members that are gone. */
export function findMissing(
  lines: readonly string[],
  present: readonly string[],
): Map<string, string> {
  const byLabel = new Map<string, string[][]>()
  for (const { label, members } of present.map(parse)) {
    byLabel.set(label, [...(byLabel.get(label) ?? []), members])
  }
  const missing = new Map<string, string>()
  for (const line of lines) {
    const { label, members } = parse(line)
    const [closest] = (byLabel.get(label) ?? [])
      .map((candidate) => members.filter((member) => !candidate.includes(member)))
      .sort((a, b) => a.length - b.length)
    if (closest === undefined) missing.set(line, line)
    else if (closest.length > 0) missing.set(line, `${label} { ${closest.join(', ')} }`)
  }
  return missing
}
