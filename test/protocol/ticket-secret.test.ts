/**
 * Tests the secret behind TLS session tickets: all kids derive the same keys for each hour, and
 * never go back.
 */

import t from 'tap'
import { secretAt, ticketHour, ticketKey } from '../../src/features/tls/ticket-secret.js'

const first = { hour: 10, secret: Buffer.alloc(32, 7).toString('base64') }
const at = (hours: number) => hours * ticketHour

t.test('session tickets: kids that start at different hours derive the same key', async (t) => {
  const early = secretAt(secretAt(first, at(11)), at(14.5))
  const late = secretAt(first, at(14))
  t.strictSame(early, late)
  t.equal(late.hour, 14)
  t.strictSame(ticketKey(early, 'a'), ticketKey(late, 'a'))
  t.equal(ticketKey(late, 'a').length, 48, 'the length that Node.js requires')
})

t.test('session tickets: each hour and each purpose has its own key', async (t) => {
  const keys = [10, 11, 12].map((hour) => ticketKey(secretAt(first, at(hour)), 'a').toString('hex'))
  t.equal(new Set([...keys, ticketKey(first, 'b').toString('hex')]).size, 4)
})

t.test('session tickets: setting the clock back does not change the secret', async (t) => {
  t.strictSame(secretAt(first, at(3)), first)
})
