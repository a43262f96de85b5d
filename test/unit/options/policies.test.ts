/** Setting an option changes only the policies that concern its name. */

import { readFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { test } from 'tap'
import { isOptionApplicable } from '../../../src/options/contradictions.js'
import { applyOptionChanges, parseOptions } from '../../../src/options/parse.js'
import type { Policies } from '../../../src/options/policies.js'
import { type OptionName, type Options, optionNames } from '../../../src/options/registry.js'
import { poolSizeOptions } from '../../../src/options/single-copy.js'
import { policiesWith } from '../../support/harness/policies.js'

const cpus = 2

const servers = [
  { handler: 'h.js' },
  { handler: 'h.js', protocol: 'http' },
  { handler: 'h.js', protocol: 'scgi', slots: 8, kids: 2 },
  { app: 'a.js' },
  { app: 'a.js', kids: 'auto' },
  { app: 'a.js', listen: 'off' },
  { program: 'cat' },
  { kid: 'k' },
  { server: 's' },
] as const

/** The only policies that an option's default value changes if it is set, each with the reason. */
const expectedChanges: Partial<Record<OptionName, (keyof Policies)[]>> = {
  // A limit that the user has set is enforced, even where the default is lenient.
  slots: ['growsWithLoad', 'hasNoSlotLimit', 'suggestsSlots'],
  maxDetached: ['hasNoDetachedLimit'],
  acceptTimeout: ['killsBlockedKids', 'scalesLateAfter'],
  hangTimeout: ['killsAnyHungKid'],
  readyTimeout: ['limitsStartTime'],
  leaveTimeout: ['limitsLastJob'],
  // The user's value wins over the one that preforkd would choose at run time.
  maxKids: ['limitsPoolByMemory'],
  pick: ['spreadsSessions'],
  drainGrace: ['waitsFullDrainGrace'],
  skipGone: ['servesAbandonedRequests', 'skipsWritesWithoutProof'],
  lateAfter: ['scalesLateAfter'],
  // It also wins over that of the app's own server.
  headersTimeout: ['overriddenTimeouts'],
  requestTimeout: ['overriddenTimeouts'],
  sendTimeout: ['overriddenTimeouts'],
  keepAliveTimeout: ['overriddenTimeouts'],
  // These are off by default, with an exception. The user's `off` has none.
  shedAfter: ['shedsInOutage'],
  retryStart: ['retriesPortlessApp'],
  logMaxSize: ['rotatesDaemonLog'],
  accessLogMaxSize: ['rotatesDaemonAccessLog'],
  // The user needs no advice on an option that they have set.
  logLevel: ['reportsHiddenRecords'],
}

/** Beside a fixed pool, these ask for an autoscaling one. `slots` asks for several copies. */
function replacesPool(name: OptionName, { fixed, isSingle }: Options): boolean {
  return (fixed && poolSizeOptions.includes(name)) || (isSingle && name === 'slots')
}

test('every option: setting its default value changes only the listed policies', async (t) => {
  const changes: Record<string, string[]> = {}
  for (const server of servers) {
    const options = parseOptions(server, cpus)
    for (const name of optionNames) {
      if (!(name in options) || name in server || replacesPool(name, options)) continue
      if (name === 'drainGrace' && !isOptionApplicable(name, server)) continue
      const value = options[name as keyof Options]
      const { policies } = applyOptionChanges(options, new Map([[name, value]]), cpus)
      for (const policy of Object.keys(policies) as (keyof Policies)[]) {
        if (isDeepStrictEqual(policies[policy], options.policies[policy])) continue
        changes[name] = [...new Set([...(changes[name] ?? []), policy])].sort()
      }
    }
  }
  t.strictSame(changes, expectedChanges)
})

test('policies: the manual lists those that --print-config shows, in order', async (t) => {
  const page = readFileSync(new URL('../../../docs/reference/policies.md', import.meta.url), 'utf8')
  t.strictSame(
    [...page.matchAll(/^\| `(\w+)`/gm)].map(([, name]) => name),
    Object.keys(policiesWith()).filter((name) => name !== 'scalesLateAfter'),
  )
})
