/** Pairs of signals sent to a real server in quick succession. */

import { readFileSync } from 'node:fs'
import { type Test, test } from 'tap'
import { actionOn, type Signal, signals } from '../../src/features/service/meaning.js'
import type { Doing } from '../../src/parent/server/life.js'
import { doingAfter } from '../features/service/doing-after.js'
import { isAlive, until } from '../harness/processes.js'
import { fixture } from '../harness/run.js'
import { Signalled } from '../process/deploy.js'

/** How many servers run concurrently. */
const atOnce = 4
/** A shell script as the kid, because the test starts hundreds. */
const kid = `sh ${fixture('kids/counts.sh')}`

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
function documented(pair: readonly Signal[]): { doing: Doing; kids: number; upgraded: boolean } {
  let doing: Doing = 'running'
  let kids = 2
  let upgraded = false
  for (const signal of pair) {
    const facts = {
      ...{ isAwaited: false, onTerminal: false },
      ...{ sinceTerm: undefined, sinceTerminal: undefined },
    }
    const situation = { doing, upgrading: upgraded, ...facts }
    const action = actionOn(signal, situation)
    doing = doingAfter(action, doing)
    if (action === 'more') kids++
    if (action === 'fewer') kids = Math.max(1, kids - 1)
    if (action === 'reload') kids = 2
    if (action === 'park') kids = 0
    if (action === 'upgrade') upgraded = true
  }
  // The new parent starts from its options, whatever happened to the old one.
  if (upgraded && doing !== 'draining' && doing !== 'quitting') {
    return { doing: 'running', kids: 2, upgraded }
  }
  return { doing, kids, upgraded }
}

type Pair = readonly [Signal, Signal]

async function tryEach(t: Test, open: Pair[]): Promise<void> {
  for (let pair = open.shift(); pair !== undefined; pair = open.shift()) {
    const [first, second] = pair
    await t.test(`signals: ${first} followed by ${second}`, async (t) => {
      const server = new Signalled(t, ['--kid', kid, '--kids', '2', '--stop-timeout', '20s'])
      await server.said(/^ready: 2 kids/)
      const old = server.parent
      server.signal(first)
      // The kernel delivers pending signals in numeric order and merges duplicates, so wait for the
      // first.
      await until(() => !isPending(old), `${first} to be delivered`)
      if (isAlive(old)) server.signal(second)
      const { doing, kids, upgraded } = documented([first, second])
      if (doing === 'draining' || doing === 'quitting') {
        t.equal(await server.run.end(t), 0, 'the server exits cleanly')
        return
      }
      if (upgraded) {
        await server.said(/^ready: 2 kids/, 2)
        await until(() => !isAlive(old), 'the old parent to end')
      }
      if (doing === 'parked') await server.said(/^parked/)
      if ([first, second].includes('SIGHUP') && !upgraded && doing === 'running') {
        await server.said(/^(reloaded: |no reload: )/)
      }
      const exactly = () => server.kids.length === kids && server.run.left().length === kids + 1
      await until(exactly, `${kids} kids and no other process`)
      t.same(server.lines(/defect|debugger/i), [])
      t.notMatch(server.run.stderr, /Debugger listening/)
      await server.end(t)
    })
  }
}

/**
 * Tests every third pair, or all with ALL=1. The pure state machine is tested with all triples
 * anyway.
 */
const isTried = (first: number, second: number) =>
  process.env.ALL === '1' || (first + second) % 3 === 0

test('signals: each has its documented effect, whatever the previous signal started', {
  jobs: atOnce,
}, async (t) => {
  const open = signals.flatMap((first, at) =>
    signals.filter((_, other) => isTried(at, other)).map((second): Pair => [first, second]),
  )
  await Promise.all(Array.from({ length: atOnce }, () => tryEach(t, open)))
  t.same(open, [])
})
