/** Pairs of signals sent to a real server in quick succession. */

import { readFileSync } from 'node:fs'
import { type Test, test } from 'tap'
import {
  actionForSignal,
  handledSignals,
  type Signal,
} from '../../../src/features/operations/service/signal-actions.js'
import type { ServerState } from '../../../src/parent/server/states.js'
import { stateAfterAction } from '../../support/fakes/state-after-signal.js'
import { ServerUnderLoad } from '../../support/harness/deploy.js'
import { isAlive, waitUntil } from '../../support/harness/processes.js'
import { fixture } from '../../support/harness/run.js'

/** How many servers run concurrently. */
const concurrency = 4
/** A shell script as the kid, because the test starts hundreds. */
const kidCommand = `sh ${fixture('kids/counts.sh')}`

/** Whether the process has a pending signal. */
function isPending(pid: number): boolean {
  try {
    return !/^ShdPnd:\s+0+$/m.test(readFileSync(`/proc/${pid}/status`, 'latin1'))
  } catch {
    return false
  }
}

/**
 * The documented outcome of two signals: the server's state, its number of kids, and whether it was
 * upgraded.
 */
function documentedOutcome(pair: readonly Signal[]): {
  state: ServerState
  kids: number
  upgraded: boolean
} {
  let state: ServerState = 'running'
  let kids = 2
  let isUpgrading = false
  for (const signal of pair) {
    const facts = {
      isOnTerminal: false,
      msSinceStopSignal: undefined,
      msSinceTerminalClosed: undefined,
    }
    const situation = { state, isUpgrading, ...facts }
    const action = actionForSignal(signal, situation)
    state = stateAfterAction(action, state)
    if (action === 'more') kids++
    if (action === 'fewer') kids = Math.max(1, kids - 1)
    if (action === 'reload') kids = 2
    if (action === 'park') kids = 0
    if (action === 'upgrade') isUpgrading = true
  }
  // The new parent starts from its options, whatever happened to the old one.
  if (isUpgrading && state !== 'draining' && state !== 'quitting') {
    return { state: 'running', kids: 2, upgraded: isUpgrading }
  }
  return { state, kids, upgraded: isUpgrading }
}

type SignalPair = readonly [Signal, Signal]

async function runPairs(t: Test, remainingPairs: SignalPair[]): Promise<void> {
  for (let pair = remainingPairs.shift(); pair !== undefined; pair = remainingPairs.shift()) {
    const [first, second] = pair
    await t.test(
      `signals: ${first} followed by ${second} ends in the documented state`,
      async (t) => {
        const server = new ServerUnderLoad(t, [
          '--kid',
          kidCommand,
          '--kids',
          '2',
          '--stop-timeout',
          '20s',
        ])
        await server.waitForLog(/^ready: 2 kids/)
        const oldParent = server.parent
        server.signal(first)
        // The kernel delivers pending signals in numeric order and merges duplicates, so wait for the
        // first.
        await waitUntil(() => !isPending(oldParent), `${first} to be delivered`)
        if (isAlive(oldParent)) server.signal(second)
        const { state, kids, upgraded } = documentedOutcome([first, second])
        if (state === 'draining' || state === 'quitting') {
          t.equal(await server.run.end(t), 0, 'the server exits cleanly')
          return
        }
        if (upgraded) {
          await server.waitForLog(/^ready: 2 kids/, 2)
          await waitUntil(() => !isAlive(oldParent), 'the old parent to end')
        }
        if (state === 'parked') await server.waitForLog(/^parked/)
        if ([first, second].includes('SIGHUP') && !upgraded && state === 'running') {
          await server.waitForLog(/^(reloaded: |no reload: )/)
        }
        const hasExpectedProcesses = () =>
          server.kids.length === kids && server.run.livePids().length === kids + 1
        await waitUntil(hasExpectedProcesses, `${kids} kids and no other process`)
        t.same(server.lines(/defect|debugger/i), [])
        t.notMatch(server.run.stderr, /Debugger listening/)
        await server.end(t)
      },
    )
  }
}

/**
 * Tests every third pair, or all with ALL=1. The pure state machine is tested with all triples
 * anyway.
 */
const isSelected = (first: number, second: number) =>
  process.env.ALL === '1' || (first + second) % 3 === 0

test('signals: each has its documented effect, whatever the previous signal started', {
  jobs: concurrency,
}, async (t) => {
  const remainingPairs = handledSignals.flatMap((first, index) =>
    handledSignals
      .filter((_, other) => isSelected(index, other))
      .map((second): SignalPair => [first, second]),
  )
  await Promise.all(Array.from({ length: concurrency }, () => runPairs(t, remainingPairs)))
  t.same(remainingPairs, [])
})
