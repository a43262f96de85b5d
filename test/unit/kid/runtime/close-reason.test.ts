/** Why a response closes its keep-alive connection. */

import { test } from 'tap'
import { canPark, closeReason } from '../../../../src/kid/runtime/close-reason.js'
import { type CloseReason, closeReasons } from '../../../../src/protocol/close-reasons.js'

const calm = {
  isDraining: false,
  isKeepAliveDisabled: false,
  isRebalancing: false,
  isDetached: false,
  isStopping: false,
  isNearParkedLimit: false,
  isOverfull: false,
}

function decide(changes: Partial<typeof calm>) {
  const facts = { ...calm, ...changes }
  const connection = { isDetached: facts.isDetached, parking: facts }
  return {
    reason: closeReason(connection, facts.isKeepAliveDisabled),
    canPark: canPark(connection),
  }
}

/** In order of precedence. */
const table: [CloseReason, Partial<typeof calm>, canPark: boolean][] = [
  ['drain', { isDraining: true }, true],
  ['disabled', { isKeepAliveDisabled: true }, true],
  ['rebalance', { isRebalancing: true }, true],
  ['detached', { isDetached: true }, false],
  ['stopping', { isStopping: true }, false],
  ['parkedLimit', { isNearParkedLimit: true }, false],
  ['overfull', { isOverfull: true }, false],
]

test('closeReason: a connection stays open if no reason applies', async (t) => {
  t.strictSame(decide({}), { reason: undefined, canPark: true })
})

for (const [index, [reason, facts, canPark]] of table.entries()) {
  test(`closeReason: returns ${reason} on its own, and prefers it to all later reasons`, async (t) => {
    t.strictSame(decide(facts), { reason, canPark })
    const withLaterReasons = Object.assign({}, ...table.slice(index).map(([, each]) => each))
    t.equal(decide(withLaterReasons).reason, reason)
  })
}

test('closeReasons: keep their order, because the scoreboard counts them by position', async (t) => {
  t.strictSame(closeReasons, [...table.map(([reason]) => reason), 'longWait', 'proxyLimit'])
})
