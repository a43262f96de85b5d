/** Runs one row once in one column, in a fresh TestBed, and then checks the invariants. */

import { type After, lookAfter } from './after.js'
import { Bed } from './bed.js'
import type { Column } from './columns.js'
import type { BuiltRow } from './row.js'

export interface Ran extends After {
  readonly seed: number
  /** The last log lines of the row's servers, if the row failed. */
  readonly lastWords: string
}

/** Never rejects. An error that the row throws becomes the first violation. */
export async function runRow(
  row: BuiltRow,
  seed: number,
  column?: Column,
  seconds?: number,
): Promise<Ran> {
  const bed = new Bed(seed, column, seconds)
  const thrown: string[] = []
  try {
    await row.run(bed)
  } catch (error) {
    thrown.push((error as Error).stack ?? String(error))
  }
  const after = await lookAfter(bed)
  const wrong = [...thrown, ...after.wrong]
  const lastWords = wrong.length === 0 ? '' : bed.servers.map((each) => each.lastWords).join('\n')
  await bed.clear().catch((error: Error) => wrong.push(`afterwards: ${error.message}`))
  return { ...after, wrong, seed, lastWords }
}

/** Derives the seed for one repeat of one row from the seed of the run. */
export function seedOf(run: number, row: number, repeat: number): number {
  return (run + row * 1_000 + repeat) % 2 ** 31
}

/** The seed of a run: SEED, or else the current time. */
export function seedOfRun(): number {
  return process.env.SEED === undefined ? Date.now() % 2 ** 31 : Number(process.env.SEED)
}
