/**
 * X-Forwarded-For and X-Request-Start count only from trusted proxies, and only as far as those can
 * vouch for them.
 */

import { test } from 'tap'
import { ForwardedHeaders } from '../../../../../src/features/monitoring/access-log/kid/forwarded.js'

const forwardedHeaders = new ForwardedHeaders(['loopback', '10.0.0.0/8'])

test('X-Forwarded-For: the client is the last address that is not a trusted proxy', async (t) => {
  for (const [peer, header, client] of [
    ['127.0.0.1', '192.0.2.7', '192.0.2.7'],
    ['127.0.0.1', undefined, '127.0.0.1'],
    ['127.0.0.1', '203.0.113.9, 192.0.2.7, 10.1.2.3', '192.0.2.7'],
    ['127.0.0.1', '10.0.0.1, 10.0.0.2', '10.0.0.1'],
    ['192.0.2.1', '192.0.2.7', '192.0.2.1'],
    ['', '2001:db8::1', '2001:db8::1'],
    ['::1', '192.0.2.7, "no address"', '::1'],
    ['127.0.0.1', '::ffff:192.0.2.7', '192.0.2.7'],
    ['127.0.0.1', '192.0.2.7:5678', '192.0.2.7'],
    ['127.0.0.1', '192.0.2.7:5678, 10.1.2.3:80', '192.0.2.7'],
    ['127.0.0.1', '[2001:db8::1]:80', '2001:db8::1'],
    ['127.0.0.1', '[2001:db8::1]', '2001:db8::1'],
    ['127.0.0.1', '[::ffff:192.0.2.7]:80', '192.0.2.7'],
    ['127.0.0.1', '"[2001:db8::1]:80"', '2001:db8::1'],
    ['127.0.0.1', '"192.0.2.7"', '192.0.2.7'],
    ['127.0.0.1', 'unknown', '127.0.0.1'],
    ['127.0.0.1', '192.0.2.7:http', '127.0.0.1'],
  ] as const) {
    t.equal(
      forwardedHeaders.clientAddress(
        { address: peer, listenerAddress: 'unix:/run/s' },
        { 'x-forwarded-for': header },
      ),
      client,
      `${peer}: ${header}`,
    )
  }
})

test('forwarded headers: a TCP peer that has lost its address by a reset is not trusted', async (t) => {
  const peer = { address: '', listenerAddress: '127.0.0.1:80' }
  const headers = { 'x-forwarded-for': '192.0.2.7', 'x-request-start': `${Date.now()}` }
  t.equal(forwardedHeaders.clientAddress(peer, headers), '')
  t.equal(forwardedHeaders.queueTimeMs(peer, headers), undefined)
})

test('X-Request-Start: may be in seconds, milliseconds or microseconds', async (t) => {
  const receivedAt = Date.now() - 2_000
  const inUnit = (factor: number) => receivedAt * factor
  const queueTimeMs = (peer: string, header: string) =>
    forwardedHeaders.queueTimeMs(
      { address: peer, listenerAddress: '[::]:80' },
      { 'x-request-start': header },
    )
  for (const header of [`t=${inUnit(0.001)}`, `${inUnit(1)}`, `t=${inUnit(1_000)}`]) {
    const waitedMs = queueTimeMs('127.0.0.1', header) ?? 0
    t.ok(waitedMs >= 1_999 && waitedMs <= Date.now() - receivedAt + 1, `${header}: ${waitedMs} ms`)
  }
  t.equal(
    queueTimeMs('192.0.2.1', `${inUnit(1)}`),
    undefined,
    'the header of an untrusted peer is ignored',
  )
  t.equal(
    queueTimeMs('127.0.0.1', `${Date.now() + 9_000}`),
    0,
    'a proxy clock that is ahead gives 0',
  )
  for (const header of ['', 't=', 'soon', '1', `${Date.now() - 4e6}`]) {
    t.equal(queueTimeMs('127.0.0.1', header), undefined, header)
  }
})
