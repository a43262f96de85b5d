/** Runs one row once in one column, in a fresh TestBed, and then checks the invariants. */

import type { Column } from './columns.js'
import { checkInvariants, type InvariantReport } from './invariants.js'
import type { RunnableRow } from './row.js'
import { TestBed } from './test-bed.js'

export interface RowResult extends InvariantReport {
  readonly seed: number
  /** The last log lines of the row's servers, if the row failed. */
  readonly logTail: string
}

/** Never rejects. An error that the row throws becomes the first violation. */
export async function runRow(
  row: RunnableRow,
  seed: number,
  column?: Column,
  seconds?: number,
): Promise<RowResult> {
  const testBed = new TestBed(seed, column, seconds)
  const thrownErrors: string[] = []
  try {
    await row.run(testBed)
  } catch (error) {
    thrownErrors.push((error as Error).stack ?? String(error))
  }
  const after = await checkInvariants(testBed)
  const violations = [...thrownErrors, ...after.violations]
  const logTail =
    violations.length === 0 ? '' : testBed.servers.map((each) => each.outputTail).join('\n')
  await testBed.cleanUp().catch((error: Error) => violations.push(`afterwards: ${error.message}`))
  return { ...after, violations, seed, logTail }
}

/** Derives the seed for one repeat of one row from the seed of the run. */
export function deriveSeed(run: number, row: number, repeat: number): number {
  return (run + row * 1_000 + repeat) % 2 ** 31
}

/** The seed of a run: SEED, or else `fallback`. The word `random` stands for the current time. */
export function runSeed(fallback: number | 'random' = 'random'): number {
  const seed = process.env.SEED ?? fallback
  return seed === 'random' ? Date.now() % 2 ** 31 : Number(seed)
}
