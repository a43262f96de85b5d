/**
 * Checks the rules of a drain against the drain contract, in simulated time. The other rows depend
 * on how a real kid classifies timers and sockets, and `npm run suite -- drain` measures them all.
 */

import { test } from 'tap'
import { cells, titleOf } from '../../../../suites/drain/contract.js'
import { type Scene, simulateDrain, timeoutMs, timerChain, workUntil } from './simulated-drain.js'

const slowMs = 9_000
const always = Infinity

/** `doneAt`: when the work is complete, for a row without a connection. */
const scenes: Record<string, Scene & { doneAt?: number }> = {
  request: { connections: [{ kind: 'request', endsAt: slowMs }] },
  download: { connections: [{ kind: 'request', endsAt: slowMs, activeUntil: always }] },
  'event stream': { connections: [{ kind: 'events', activeUntil: always }] },
  'token stream': {
    connections: [{ kind: 'events', endsAt: slowMs, activeUntil: always }],
    work: workUntil(slowMs),
  },
  'idle connection': { connections: [{ kind: 'raw' }] },
  'chatty connection': { connections: [{ kind: 'raw', activeUntil: always }] },
  'pinged connection': { connections: [{ kind: 'raw', activeUntil: always }] },
  'slow result': {
    connections: [{ kind: 'raw', endsAt: slowMs }],
    work: timerChain(slowMs, slowMs),
  },
  'delayed mail': { work: timerChain(1_500, 1_500), doneAt: 1_500 },
  'chain of retries': { work: timerChain(1_000, slowMs), doneAt: slowMs },
  'busy thread': { work: workUntil(500), doneAt: 500 },
  'idle pool': {},
}

for (const cell of cells.filter(({ row, cause }) => row in scenes && cause !== 'shrink'))
  test(`drain rules: ${titleOf(cell)}`, async (t) => {
    const scene = scenes[cell.row] ?? {}
    const { drainedAt, exitedAt, closed, warns } = simulateDrain(scene, cell.serves, cell.cause)
    const doneAt = scene.doneAt ?? scene.connections?.[0]?.endsAt
    const isDone = closed.length === 0 && exitedAt >= (doneAt ?? 0)
    const result = doneAt === undefined ? 'ends' : isDone ? 'done' : 'cut'
    t.strictSame({ result, warns }, { result: cell.result, warns: cell.warns })
    t.ok(exitedAt < drainedAt + timeoutMs, 'the parent need not kill the kid')
    if (cell.maxWait === 'timeout') t.ok(exitedAt >= timeoutMs / 2, `exits at ${exitedAt} ms`)
    else t.ok(exitedAt <= 1_000 * (cell.maxWait ?? 0) + 200, `exits at ${exitedAt} ms`)
  })
