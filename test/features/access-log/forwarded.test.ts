/**
 * X-Forwarded-For and X-Request-Start count only from trusted proxies, and only as far as those can
 * vouch for them.
 */

import { test } from 'tap'
import { Forwarded } from '../../../src/features/access-log/kid/forwarded.js'

const forwarded = new Forwarded(['loopback', '10.0.0.0/8'])

test('X-Forwarded-For: the client is the last address that is not a trusted proxy', async (t) => {
  for (const [peer, named, client] of [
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
    t.equal(forwarded.clientOf(peer, { 'x-forwarded-for': named }), client, `${peer}: ${named}`)
  }
})

test('X-Request-Start: may be in seconds, milliseconds or microseconds', async (t) => {
  const begun = Date.now() - 2_000
  const ago = (factor: number) => begun * factor
  const waited = (peer: string, said: string) =>
    forwarded.waitedOf(peer, { 'x-request-start': said })
  for (const said of [`t=${ago(0.001)}`, `${ago(1)}`, `t=${ago(1_000)}`]) {
    const time = waited('127.0.0.1', said) ?? 0
    t.ok(time >= 1_999 && time <= Date.now() - begun + 1, `${said}: ${time} ms`)
  }
  t.equal(waited('192.0.2.1', `${ago(1)}`), undefined, 'the header of an untrusted peer is ignored')
  t.equal(waited('127.0.0.1', `${Date.now() + 9_000}`), 0, 'a proxy clock that is ahead gives 0')
  for (const said of ['', 't=', 'soon', '1', `${Date.now() - 4e6}`]) {
    t.equal(waited('127.0.0.1', said), undefined, said)
  }
})
