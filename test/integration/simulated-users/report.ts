/** Runs the user test for some time, and prints the results. */

import { pools } from './pools.js'
import { runUserTest } from './run.js'

/** Returns whether no problem was found. */
export async function runAndReport(seconds: number, seed: number, only = pools): Promise<boolean> {
  let hasPassed = true
  for (const pool of only) {
    const result = await runUserTest(pool, seconds / only.length, seed)
    const { problems, sums, idle, took, overtaken, reloads, deaths } = result
    hasPassed &&= problems.length === 0
    const { sent, answered, left, explained } = sums
    console.log(
      `${problems.length === 0 ? 'ok     ' : 'FAILED '} users of ${pool.name}, SEED=${seed}`,
    )
    console.log(`        ${sent} sent, ${answered} answered, ${left} left by the client`)
    for (const [reason, count] of Object.entries(explained)) {
      console.log(`        ${count} lost: ${reason}`)
    }
    console.log(`        ms: ${took.join(' / ')}; without a reason at most ${idle[0] ?? 0}`)
    console.log(
      `        ${reloads} reloads, ${deaths} deaths; overtaken at most ${overtaken} times`,
    )
    for (const text of problems) console.log(text)
  }
  return hasPassed
}
