/**
 * Tests the secret behind TLS session tickets: all kids derive the same keys for each hour, and
 * never go back.
 */

import t from 'tap'
import {
  advanceSecret,
  deriveTicketKey,
  ticketKeyLifetimeMs,
} from '../../../src/features/serving/tls/ticket-secret.js'

const firstSecret = { hour: 10, secret: Buffer.alloc(32, 7).toString('base64') }
const hoursToMs = (hours: number) => hours * ticketKeyLifetimeMs

t.test('session tickets: kids that start at different hours derive the same key', async (t) => {
  const earlySecret = advanceSecret(advanceSecret(firstSecret, hoursToMs(11)), hoursToMs(14.5))
  const lateSecret = advanceSecret(firstSecret, hoursToMs(14))
  t.strictSame(earlySecret, lateSecret)
  t.equal(lateSecret.hour, 14)
  t.strictSame(deriveTicketKey(earlySecret, 'a'), deriveTicketKey(lateSecret, 'a'))
  t.equal(deriveTicketKey(lateSecret, 'a').length, 48, 'the length that Node.js requires')
})

t.test('session tickets: each hour and each purpose has its own key', async (t) => {
  const keys = [10, 11, 12].map((hour) =>
    deriveTicketKey(advanceSecret(firstSecret, hoursToMs(hour)), 'a').toString('hex'),
  )
  t.equal(new Set([...keys, deriveTicketKey(firstSecret, 'b').toString('hex')]).size, 4)
})

t.test('session tickets: setting the clock back does not change the secret', async (t) => {
  t.strictSame(advanceSecret(firstSecret, hoursToMs(3)), firstSecret)
})
