/**
 * How a BlockingConnection reads and writes, byte by byte. The client is a raw descriptor in this
 * process.
 */

import t, { type Test } from 'tap'
import { BlockingConnection } from '../../../src/features/blocking/connection.js'
import {
  accept,
  close,
  connect,
  read,
  shutdownWrite,
  write,
} from '../../../src/system/descriptors.js'
import { closeListener } from '../../../src/system/sockets/listeners.js'
import { openListener } from '../../../src/system/sockets/open-listener.js'

/** Creates a connection and returns it with the client's descriptor. */
async function connectPair(t: Test): Promise<{ connection: BlockingConnection; client: number }> {
  const listener = await openListener({ kind: 'tcp', name: 'here', host: '127.0.0.1', port: 0 }, 1)
  if (listener.address.kind !== 'tcp') throw new Error('no port')
  const client = connect(listener.address.host, listener.address.port)
  const fd = accept(listener.fd)
  closeListener(listener)
  t.teardown(() => {
    close(fd)
    close(client)
  })
  const connection = new BlockingConnection(fd)
  connection.timeout = 50
  return { connection, client }
}

function send(fd: number, text: string): void {
  write(fd, Buffer.from(text))
}

const readLineCases: {
  sent: string
  ends?: boolean
  most?: number
  found: (string | undefined)[]
}[] = [
  { sent: 'one\ntwo\r\n\nrest', ends: true, found: ['one', 'two', '', 'rest', undefined] },
  { sent: 'caf\u00e9\r\n', found: ['caf\u00e9'] },
  { sent: 'a\rb\n', found: ['a\rb'] },
  { sent: '', ends: true, found: [undefined, undefined] },
  { sent: '12345\n', most: 5, found: ['12345'] },
  { sent: '123456\n', most: 5, found: ['TOO_LONG'] },
  { sent: '123456', most: 5, found: ['TOO_LONG'] },
  { sent: 'half', found: ['TIMEOUT'] },
]

for (const { sent, ends = false, most, found } of readLineCases) {
  t.test(`BlockingConnection.readLine: ${JSON.stringify(sent)} with limit ${most}`, async (t) => {
    const { connection, client } = await connectPair(t)
    send(client, sent)
    if (ends) shutdownWrite(client)
    const next = () => {
      try {
        return connection.readLine(most === undefined ? {} : { most })
      } catch (error) {
        return (error as { code: string }).code
      }
    }
    t.strictSame(found.map(next), found)
  })
}

t.test('BlockingConnection: bytes left over by one read are available to the next', async (t) => {
  const { connection, client } = await connectPair(t)
  send(client, 'line\nexactly and the rest')
  t.equal(connection.readLine(), 'line')
  t.equal(connection.readExactly(7).toString(), 'exactly')
  t.equal(connection.read(4).toString(), ' and')
  t.equal(connection.read().toString(), ' the rest')
  t.throws(() => connection.read(), { name: 'ConnectionTimeout', code: 'TIMEOUT' })
  shutdownWrite(client)
  t.equal(connection.read().length, 0, 'EOF is an empty buffer')
  t.throws(() => connection.readExactly(1), { name: 'ConnectionError', code: 'ENDED' })
})

t.test('BlockingConnection: a write times out if the client does not read', async (t) => {
  const { connection } = await connectPair(t)
  t.throws(() => connection.write(Buffer.alloc(50_000_000)), { code: 'TIMEOUT' })
})

t.test('BlockingConnection: after end() it can still read, but not write', async (t) => {
  const { connection, client } = await connectPair(t)
  connection.write('answer')
  connection.end()
  connection.end()
  t.throws(() => connection.write('more'), /this side of the connection is already closed/)
  send(client, 'still read')
  t.equal(connection.read().toString(), 'still read')
  const buffer = Buffer.alloc(100)
  t.equal(buffer.toString('latin1', 0, read(client, buffer)), 'answer')
  t.equal(read(client, buffer), 0)
  t.notOk(connection.complete(), 'no unread bytes are left')
  t.throws(() => connection.read(), /this connection is closed/)
  t.throws(() => connection.remoteAddress, /this connection is closed/)
})

t.test(
  'BlockingConnection: complete() detects unread bytes in its buffer and in the kernel',
  async (t) => {
    const first = await connectPair(t)
    send(first.client, 'ab')
    first.connection.read(1)
    t.ok(first.connection.complete())
    const second = await connectPair(t)
    send(second.client, 'ab')
    t.ok(second.connection.complete())
  },
)
