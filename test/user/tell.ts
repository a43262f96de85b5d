/** Lets users visit for some time, and prints how it went. */

import { pools } from './pools.js'
import { run, type Verdict } from './run.js'

/** Whether nothing was wrong. */
export async function tell(seconds: number, seed: number, only = pools): Promise<boolean> {
  const verdicts: Verdict[] = []
  // In turns: pools that run together take the cores from each other, and that excuses waits of half a second.
  for (const pool of only) verdicts.push(...(await run(seconds / only.length, seed, [pool])))
  for (const { pool, wrong, sums, idle, took, overtaken, reloads, deaths } of verdicts) {
    const { sent, answered, left, explained } = sums
    console.log(`${wrong.length === 0 ? 'ok     ' : 'FAILED '} users of ${pool}, SEED=${seed}`)
    console.log(`        ${sent} sent, ${answered} answered, ${left} left by the client`)
    for (const [reason, count] of Object.entries(explained)) {
      console.log(`        ${count} lost: ${reason}`)
    }
    console.log(`        ms: ${took.join(' / ')}; without a reason at most ${idle[0] ?? 0}`)
    console.log(
      `        ${reloads} reloads, ${deaths} deaths; overtaken at most ${overtaken} times`,
    )
    for (const text of wrong) console.log(text)
  }
  return verdicts.every(({ wrong }) => wrong.length === 0)
}
