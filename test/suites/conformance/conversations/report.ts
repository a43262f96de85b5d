/** The conversations as a part of `npm run suite -- conformance`. */

import { join, resolve } from 'node:path'
import { listConversations, sampleConversations } from './exchanges.js'
import { formatResult, runConversations } from './run.js'

/** Holds the conversations whose names match or a sample, prints the faults, and returns their number. */
export async function reportConversations(
  pattern: RegExp | undefined,
  seed: number,
  checkout?: string,
): Promise<number> {
  const conversations = pattern
    ? listConversations(seed).filter(({ name }) => pattern.test(name))
    : sampleConversations(seed)
  if (conversations.length === 0) throw new Error(`no conversation matches ${pattern}`)
  console.log(`${conversations.length} conversations, --seed ${seed}`)
  const cli = checkout === undefined ? undefined : join(resolve(checkout), 'dist/cli/main.js')
  const results = await runConversations(conversations, cli)
  const reasons = results.flatMap(({ exception }) => exception ?? [])
  for (const reason of new Set(reasons))
    console.log(`${reasons.filter((each) => each === reason).length} times: ${reason}`)
  const faults = results.filter(({ fault }) => fault !== undefined)
  for (const fault of faults) console.log(formatResult(fault))
  console.log(`faults: ${faults.length}\n`)
  return faults.length
}
