/** Which terms of its drain the parent sends a kid, and when. */

import { test } from 'tap'
import type { CoreSettings } from '../../../src/core/settings.js'
import { DrainTermsSender } from '../../../src/parent/loop/drain-terms.js'
import { drainFlags } from '../../../src/protocol/commands.js'
import { monotonicOffsetMs } from '../../../src/system/event-loop.js'
import { Scenario } from '../core/scenario.js'

/** `sent` returns the new lines to a kid, each as its flags, its time left and its timeout. */
function withSender(changes: Partial<CoreSettings> = {}, create = Scenario.ready) {
  const scenario = create({ leaveTimeout: 300_000, stopTimeout: 30_000, ...changes })
  const lines: { kid: number; text: string }[] = []
  const withoutProcess = new Set<number>()
  const sender = new DrainTermsSender(scenario.state, ({ deadline, ...flags }, kid) => {
    if (withoutProcess.has(kid)) return false
    const times = deadline
      ? [Math.ceil(deadline.at - monotonicOffsetMs - scenario.now), deadline.timeoutMs]
      : []
    lines.push({ kid, text: [...drainFlags.filter((flag) => flags[flag]), ...times].join(' ') })
    return true
  })
  const sent = (kid = 1) => {
    sender.sendChanges()
    return lines.splice(0).flatMap((line) => (line.kid === kid ? [line.text] : []))
  }
  return { scenario, sent, withoutProcess }
}

function withDrainingKid(changes: Partial<CoreSettings> = {}) {
  const parts = withSender(changes)
  parts.scenario.receiveLine(1, 'leaving recycle')
  return parts
}

function withStartingKid() {
  const parts = withSender({}, (changes) => new Scenario(changes))
  parts.scenario.turn()
  return parts
}

test('drain terms: a kid that only serves gets none', async (t) => {
  t.strictSame(withDrainingKid().sent(2), [])
})

test('drain terms: are sent once, and again when a stop shortens the deadline', async (t) => {
  const { scenario, sent } = withDrainingKid()
  t.strictSame([sent(), sent()], [['300000 300000'], []])
  scenario.stop()
  t.strictSame([sent(), sent()], [['isStopping 30000 30000'], []])
})

test('drain terms: small postponements of the deadline are sent together', async (t) => {
  const { scenario, sent } = withDrainingKid()
  sent()
  scenario.kid(1).deadline += 60
  t.strictSame(sent(), [])
  scenario.kid(1).deadline += 60
  t.strictSame(sent(), ['300120 300000'])
  scenario.kid(1).deadline -= 1
  t.strictSame(sent(), ['300119 300000'], 'but an earlier deadline at once')
})

test('drain terms: a quick stop has no deadline, and a kid that is gone gets nothing', async (t) => {
  const { scenario, sent } = withDrainingKid()
  scenario.stop(false)
  t.strictSame(sent(), ['isStopping'])
  scenario.dispatch({ type: 'interrupt' })
  scenario.reap(1)
  t.strictSame(sent(), [])
})

test('drain terms: a handover is no stop, until a stop follows it', async (t) => {
  const { scenario, sent } = withSender()
  scenario.dispatch({ type: 'handOver' })
  t.strictSame(sent(), ['300000 300000'])
  scenario.dispatch({ type: 'interrupt' })
  scenario.stop()
  t.strictSame(sent(), ['isStopping isInterrupted 30000 30000'])
})

test('drain terms: the park of an upgrade awaits the exit, but a plain park does not', async (t) => {
  for (const [type, expected] of [
    ['parkAfterPredrain', 'isExitAwaited 300000 300000'],
    ['park', '300000 300000'],
  ] as const) {
    const { scenario, sent } = withSender()
    scenario.dispatch({ type })
    t.strictSame(sent(), [expected], type)
  }
})

test('drain terms: a reload that drains first awaits a draining kid, which keeps its timeout', async (t) => {
  for (const [drainsFirst, expected] of [
    [true, ['isExitAwaited 300000 300000']],
    [false, []],
  ] as const) {
    const { scenario, sent } = withDrainingKid()
    sent()
    const settings = { ...scenario.state.settings, leaveTimeout: 5_000 }
    scenario.dispatch({ type: 'reload', settings, drainsFirst })
    t.strictSame(sent(), expected)
  }
})

test('drain terms: the oldest of too many recycled kids is expedited', async (t) => {
  const { scenario, sent } = withDrainingKid({
    startKids: 1,
    minKids: 1,
    maxKids: 1,
    runsHandler: true,
  })
  scenario.runTurns()
  scenario.receiveLine(2, 'idle 1')
  scenario.receiveLine(2, 'leaving recycle')
  scenario.runTurns()
  t.strictSame(sent(), ['isExpedited 300000 300000'])
})

test('drain terms: a starting kid gets a deadline only if it had shutdown code at `leave`', async (t) => {
  for (const [linesBefore, linesAfter, expected] of [
    [['cleanup'], [], ['300000 300000']],
    [[], ['cleanup'], []],
    [[], ['idle 1'], []],
  ] as const) {
    const { scenario, sent } = withStartingKid()
    for (const line of linesBefore) scenario.receiveLine(1, line)
    scenario.dispatch({ type: 'park' })
    for (const line of linesAfter) scenario.receiveLine(1, line)
    t.strictSame(sent(), expected)
  }
})

test('drain terms: wait until the kid has a process', async (t) => {
  const { scenario, sent, withoutProcess } = withStartingKid()
  withoutProcess.add(1)
  scenario.dispatch({ type: 'interrupt' })
  t.strictSame(sent(), [])
  withoutProcess.clear()
  t.strictSame([sent(), sent()], [['isInterrupted'], []])
})
