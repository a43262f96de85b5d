/** Tests when the parent's loop pulls the journals, in a simulated server. */

import { test } from 'tap'
import { step } from '../../../../src/core/state-machine.js'
import { SimulatedServer } from '../../../../src/tools/simulate/server.js'
import { settingsWith } from '../../../support/harness/core-settings.js'

/** An app's kid with one client, who waits `delayMs` before each of its requests of 10 ms. */
function setUp(requestCount: number, delayMs: number) {
  const settings = settingsWith({ slots: 100, sendsPressureNotices: true })
  const counts = { turns: 0, records: 0 }
  const server = new SimulatedServer(settings, {
    isUnbounded: true,
    step: (state, event, now) => {
      if (event.type === 'turn') counts.turns++
      if (event.type === 'status' && event.recordedAt !== undefined) counts.records++
      return step(state, event, now)
    },
  })
  server.run(100)
  const request = { delayMs, handlerPhases: [{ kind: 'wait', durationMs: 10 }] } as const
  server.connect(
    0,
    Array.from({ length: requestCount }, () => request),
  )
  server.run(200)
  return { server, counts, parent: server.parent }
}

test('AcceptLoop: keep-alive requests of an app cause a turn only for each tick or batch', async (t) => {
  const { server, counts } = setUp(1_000, 10)
  counts.turns = 0
  server.run(10_200)
  t.ok(counts.records > 900, `${counts.records} records`)
  t.ok(counts.turns <= 10 + counts.records / 128 + 1, `${counts.turns} turns`)
})

test('AcceptLoop: pulls the journals before a turn', async (t) => {
  const { parent, counts } = setUp(100, 10)
  t.equal(counts.records, 0)
  parent.requestTurn()
  parent.runImmediates()
  t.not(counts.records, 0)
})

test('AcceptLoop: pulls at most every 2 ms, and never during effects', async (t) => {
  const { server, parent } = setUp(100, 10)
  const pulledAt: number[] = []
  for (const pipes of parent.actions.pipesWithJournal.values())
    pipes.pullJournal = () => void pulledAt.push(server.now)
  let now = server.now
  Object.defineProperty(server, 'now', { get: () => now })
  for (now of [300, 301, 302, 303.9]) parent.pullJournals()
  t.strictSame(pulledAt, [300, 302])
  now = 400
  parent.actions.performEffect = () => parent.pullJournals()
  parent.dispatch({ type: 'kill', kid: 1 })
  t.strictSame(pulledAt, [300, 302])
})
