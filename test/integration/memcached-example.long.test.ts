/** Runs examples/memcached as its README says, with a memcached client from npm. */

import { fileURLToPath } from 'node:url'
import { MemcacheClient } from 'memcache-client'
import { test } from 'tap'
import { portOf } from '../support/clients/tcp.js'
import { CliRun } from '../support/harness/run.js'
import { unexpectedWarnings } from '../support/harness/unexpected-warnings.js'

test('examples/memcached: serves a real client, and keeps its items in a reload', async (t) => {
  const server = new CliRun(t, ['tsx', 'examples/memcached/server.mts'], {
    cwd: fileURLToPath(new URL('../..', import.meta.url)),
    program: '--import',
    env: { LISTEN: '127.0.0.1:0' },
  })
  await server.ready()
  const connect = () => {
    const address = `127.0.0.1:${portOf(server)}`
    const client = new MemcacheClient({ server: address, cmdTimeout: 30_000 })
    t.teardown(() => client.shutdown())
    return client
  }
  const [one, other] = [connect(), connect()]
  const bytes = Buffer.from(Array.from({ length: 100_000 }, (_, index) => index % 256))

  t.strictSame(await one.version(), ['VERSION', '1.0.0'])
  await Promise.all([
    one.set('text', 'caf\u00e9\r\nEND'),
    one.set('bytes', bytes),
    one.set('json', { a: 1 }),
  ])
  const items = await other.get<Record<string, { value: unknown; tokens: string[] }>>([
    'text',
    'missing',
    'json',
  ])
  t.strictSame(
    Object.values(items).map(({ value }) => value),
    ['caf\u00e9\r\nEND', { a: 1 }],
  )
  await t.rejects(other.add('text', 'again'), /NOT_STORED/)
  await t.rejects(other.replace('missing', 'new'), /NOT_STORED/)
  t.strictSame(await other.delete('text'), ['DELETED'])
  await one.set('expired', 'old', { lifetime: -1 })
  t.strictSame(await one.get(['text', 'expired']), {})

  for (const [send, expected] of [
    [
      'set a 0 60 1 noreply\r\nx\r\nget a\r\nbad\r\nquit\r\n',
      'VALUE a 0 1\r\nx\r\nEND\r\nERROR\r\n',
    ],
    ['set a 0 0 100001\r\n', 'CLIENT_ERROR object too large for cache\r\n'],
    ['set a 0 0 1\r\nxyz', 'CLIENT_ERROR bad data chunk\r\n'],
    ['set a\r\n', 'CLIENT_ERROR bad command line format\r\n'],
    ['x'.repeat(9_000), 'CLIENT_ERROR line too long\r\n'],
  ] as const)
    t.equal(await server.exchange({ send }), expected)
  t.equal(await server.exchange({ send: 'delete a\r\n', halfClose: true }), 'DELETED\r\n')
  await server.waitForOutput('rejected: line too long')
  server.signal('SIGUSR2')
  await server.waitForOutput('kid 2 has served')

  server.signal('SIGHUP')
  await server.logged(/^reloaded/)
  t.ok(bytes.equals((await connect().get<Buffer>('bytes')).value), 'all bytes arrive unchanged')
  await server.stop(t)
  t.strictSame(unexpectedWarnings(server.log), [])
})
