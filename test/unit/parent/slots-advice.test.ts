/** Who gets the advice to raise `slots`, and to which value. */

import { test } from 'tap'
import { parseOptions } from '../../../src/options/parse.js'
import type { PreforkerConfig } from '../../../src/options/registry.js'
import type { ParentView } from '../../../src/parent/loop/parent-view.js'
import {
  createSlotsHint,
  readPoolOccupancy,
  suggestSlots,
} from '../../../src/parent/reporting/slots-advice.js'
import { ScriptedServer } from '../features/scripted-server.js'

const handler = 'h.js'

test('suggestSlots: only a handler with the default of one slot gets advice', async (t) => {
  const cases: [PreforkerConfig, number | undefined][] = [
    [{ handler }, 100],
    [{ handler, protocol: 'http' }, 100],
    [{ handler, slots: 'auto' }, 100],
    [{ handler, slots: 1 }, undefined],
    [{ handler, slots: 8 }, undefined],
    [{ handler, blocking: 'on' }, undefined],
    [{ app: 'app.js' }, undefined],
    [{ program: 'cat' }, undefined],
    [{ kid: './kid' }, undefined],
  ]
  for (const [config, expected] of cases) {
    const slots = suggestSlots(parseOptions(config), { busyKids: 16, clients: 50 })
    t.equal(slots, expected, JSON.stringify(config))
  }
})

test('suggestSlots: the value has room for every client, and is valid for the option', async (t) => {
  for (const [busyKids, clients, expected] of [
    [0, 50, undefined],
    [1, 2, 100],
    [2, 200, 100],
    [2, 201, 1_000],
    [2, 2_000, 1_000],
    [1, 65_536, 10_000],
  ] as const) {
    const slots = suggestSlots(parseOptions({ handler }), { busyKids, clients })
    t.equal(slots, expected, `${clients} clients of ${busyKids} kids`)
  }
})

test('createSlotsHint: only the default pool of a program is advised to set both options', async (t) => {
  const hintFor = (changes: object) =>
    createSlotsHint(parseOptions({ program: 'cat', ...changes }, 2), undefined)
  t.match(hintFor({}), /runs 8 programs at a time: .* --kids 2 --slots 32$/)
  for (const changes of [{ slots: 8 }, { kids: 2 }, { maxAge: '1h' }])
    t.equal(hintFor(changes), undefined, JSON.stringify(changes))
})

test('readPoolOccupancy: counts the clients in kids and in backlogs of known length', async (t) => {
  const server = new ScriptedServer()
  server.setKid(1, { held: 1, waiting: 2, queued: 4 })
  server.setKid(2, { held: 1, stage: 'leaving' })
  server.scenario.backlogs = [30, -1]
  t.strictSame(readPoolOccupancy(server.parent as ParentView), { busyKids: 1, clients: 38 })
})
