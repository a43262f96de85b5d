/**
 * Saves the measurements of a run as JSON in .results. Each run overwrites the previous file of its
 * name.
 */

import { mkdirSync, writeFileSync } from 'node:fs'
import { availableParallelism, release, type } from 'node:os'
import { fileURLToPath } from 'node:url'

const directory = new URL('../../../.results/', import.meta.url)

export interface Result {
  readonly name: 'faults' | 'exploration' | 'mutants'
  /** The command that repeats the measurement. */
  readonly command: string
  /** Numbers, or short strings with units, keyed by a plain description. */
  readonly figures: Readonly<Record<string, number | string>>
}

/** Writes the result and returns the path of its file. */
export function writeResult(result: Result): string {
  const path = fileURLToPath(new URL(`${result.name}.json`, directory))
  const timestamp = new Date().toISOString()
  const machine = `${type()} ${release()}, ${availableParallelism()} cores, Node.js ${process.versions.node}`
  mkdirSync(directory, { recursive: true })
  writeFileSync(path, `${JSON.stringify({ ...result, at: timestamp, machine }, null, 2)}\n`)
  return path
}
