/**
 * Zombies that are not kids are reaped if nobody else waits for them, logged rarely, and never
 * taken from Node.js.
 */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { pino } from 'pino'
import { test } from 'tap'
import { reapOrphans } from '../../../../../src/features/operations/service/orphans.js'
import { skipIfMissing } from '../../../../support/harness/peers.js'
import { listZombies, waitUntil } from '../../../../support/harness/processes.js'
import { fixture } from '../../../../support/harness/test-server.js'

test('reapOrphans: reaps zombies that nobody else waits for', {
  skip: process.platform !== 'linux' ? 'only Linux has such' : skipIfMissing('python3'),
}, async (t) => {
  const lines: string[] = []
  const stopReaping = reapOrphans(
    pino({}, { write: (line) => void lines.push(JSON.parse(line).msg) }),
  )
  t.teardown(stopReaping)
  const createOrphans = (count: number) => {
    const program = spawn('python3', [fixture('programs/leaves-siblings.py'), String(count)])
    return once(program, 'exit')
  }
  const startedAt = performance.now()
  t.strictSame(await createOrphans(50), [0, null], "Node.js still gets its own child's exit")
  // The first scan runs after a second, and a zombie is reaped only when it was seen twice.
  const zombieCount = listZombies().length
  t.ok(
    zombieCount === 50 || performance.now() - startedAt > 1_000,
    `nothing is reaped at once: ${zombieCount}`,
  )
  await waitUntil(() => listZombies().length === 0, 'the zombies to be reaped')
  t.match(lines[0], /^reaped dead processes that are no kids: \d+$/)
  await createOrphans(1)
  await waitUntil(() => listZombies().length === 0, 'one more to be reaped')
  t.equal(lines.length, 1, 'at most one line is logged per minute')
})
