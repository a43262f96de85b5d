/** Tests the ledger: each entry ends once, and each loss has one reason. */

import { test } from 'tap'
import { findDuplicates, Ledger } from './ledger.js'

test('Ledger: counts outcomes, and separates explained from unexplained losses', async (t) => {
  const ledger = new Ledger<{ kid: number }>()
  const entries = [1, 1, 1, 2, 2, 3].map((kid) => ledger.send({ kid }, 10))
  const [first, second, third, fourth, fifth] = entries
  first?.end('answered', '', 15)
  second?.end('left')
  third?.end('lost', 'reset')
  fourth?.end('lost', 'closed')
  fifth?.end('lost', 'closed')
  t.throws(() => third?.end('answered'), /it was lost, and now answered/)
  t.equal(
    ledger.explain('killed', ({ data }) => data.kid === 1),
    1,
    'explain() counts only lost entries',
  )
  t.equal(
    ledger.explain('shed', ({ data }) => data.kid === 2, 1),
    1,
    'explain() stops at the given maximum',
  )
  t.strictSame(ledger.sums, {
    sent: 6,
    answered: 1,
    left: 1,
    open: 1,
    explained: { killed: 1, shed: 1 },
    unexplained: { closed: 1 },
  })
  t.strictSame(ledger.waits, [5])
  const { sums } = ledger
  ledger.forgetAnswered()
  t.strictSame(
    [ledger.entries.length, ledger.sums],
    [5, sums],
    'forgotten entries still count in the totals',
  )
  t.strictSame(findDuplicates([1, 2, 1, 3, 1]), [1])
})
