/**
 * How a BlockingConnection reads and writes, byte by byte. The client is a raw descriptor in this
 * process.
 */

import t, { type Test } from 'tap'
import { BlockingConnection } from '../../../../../src/features/serving/blocking/connection.js'
import {
  ConnectionError,
  ConnectionTimeout,
} from '../../../../../src/features/serving/blocking/errors.js'
import {
  accept,
  close,
  connect,
  openSocketPair,
  read,
  setNonBlocking,
  shutdownWrite,
  waitForDescriptor,
  write,
} from '../../../../../src/system/descriptors.js'
import { closeListener } from '../../../../../src/system/sockets/listeners.js'
import { openListener } from '../../../../../src/system/sockets/open-listener.js'
import { replaceProperties } from '../../../../support/harness/replace.js'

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

t.test('BlockingConnection: an idle timeout spares a client that reads steadily', async (t) => {
  const [client, fd] = openSocketPair()
  for (const each of [client, fd]) setNonBlocking(each, true)
  t.teardown(() => [client, fd].forEach(close))
  // The client reads whenever the clock is read, too little at a time to make the socket writable.
  const buffer = Buffer.alloc(40_000)
  let [now, isReading] = [0, true]
  const readClock = () => {
    if (isReading && now % 400 === 0) read(client, buffer)
    now += 100
    return now
  }
  replaceProperties(t, performance, { now: readClock })
  const connection = new BlockingConnection(fd)
  t.doesNotThrow(() => connection.writeWhileMoving(Buffer.alloc(400_000), 301))
  t.ok(now > 602, 'the write took longer than the timeout')
  isReading = false
  t.throws(() => connection.writeWhileMoving(Buffer.alloc(1_000_000), 1), { code: 'TIMEOUT' })
})

t.test('BlockingConnection: write takes any kind of bytes, and refuses other data', async (t) => {
  const { connection, client } = await connectPair(t)
  const { buffer } = new TextEncoder().encode('abcd')
  for (const data of [buffer, new Uint16Array(buffer, 2), new DataView(buffer, 3)])
    connection.write(data)
  t.throws(() => connection.write({} as never), TypeError)
  const received = Buffer.alloc(100)
  t.equal(received.toString('latin1', 0, read(client, received)), 'abcdcdd')
})

t.test('BlockingConnection: complete() sends FIN at once, also if it must linger', async (t) => {
  const { connection, client } = await connectPair(t)
  connection.expectsInput = true
  t.ok(connection.complete())
  t.equal(waitForDescriptor(client, 'readable', 25_000), 'ready')
  t.equal(read(client, Buffer.alloc(1)), 0)
})

t.test(
  'BlockingConnection: it lingers while the kernel holds output, unless it is shared',
  async (t) => {
    for (const isShared of [false, true]) {
      const { connection } = await connectPair(t)
      t.throws(() => connection.write(Buffer.alloc(50_000_000)), { code: 'TIMEOUT' })
      if (isShared) t.ok(connection.fd)
      t.equal(connection.complete(), !isShared)
    }
  },
)

t.test(
  'BlockingConnection: a short reply needs no lingering close, even before its ACK',
  async (t) => {
    for (const writeCount of [1, 3]) {
      const { connection, client } = await connectPair(t)
      connection.timeout = 25_000
      // After a few quick exchanges, Linux delays its ACKs even on loopback.
      for (let round = 0; round < 20; round++) {
        connection.write('?')
        waitForDescriptor(client, 'readable', 25_000)
        read(client, Buffer.alloc(1))
        send(client, '!')
        connection.read()
      }
      for (let count = 0; count < writeCount; count++) connection.write('bye')
      t.notOk(connection.complete(), `${writeCount} writes`)
    }
  },
)

t.test('BlockingConnection: end(data) sends its data before the FIN', async (t) => {
  for (const [data, expected] of [
    ['text', 'text'],
    [Buffer.from('bytes'), 'bytes'],
    [null, ''],
    [() => {}, ''],
  ]) {
    const { connection, client } = await connectPair(t)
    connection.end(data as never)
    const buffer = Buffer.alloc(100)
    for (const text of [expected, '']) {
      t.equal(waitForDescriptor(client, 'readable', 25_000), 'ready')
      t.equal(buffer.toString('latin1', 0, read(client, buffer)), text)
    }
    t.throws(() => connection.end('lost'), /already closed/)
  }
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
  shutdownWrite(client)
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

t.test('BlockingConnection: a result may span several chunks', async (t) => {
  const table: [string, string, (connection: BlockingConnection) => unknown, string][] = [
    ['ab', 'cdef', (each) => each.readExactly(5), 'abcde|f'],
    ['ab', 'c\r\nd', (each) => each.readLine(), 'abc|d'],
    ['abc', '\nd', (each) => each.readLine({ most: 3 }), 'abc|d'],
    ['ab', 'cd', (each) => each.read(0), 'a|b'],
  ]
  for (const [buffered, sent, readFirst, expected] of table) {
    const { connection, client } = await connectPair(t)
    connection.timeout = Number.POSITIVE_INFINITY
    connection.unshift(Buffer.from(buffered))
    send(client, sent)
    shutdownWrite(client)
    t.equal(`${readFirst(connection)}|${connection.read()}`, expected)
  }
})

t.test('BlockingConnection: its errors name the direction and the cause', async (t) => {
  const [client, fd] = openSocketPair()
  setNonBlocking(fd, true)
  t.teardown(() => close(fd))
  const connection = Object.assign(new BlockingConnection(fd), { timeout: 0 })
  t.throws(() => connection.read(), { message: 'the client sent nothing for 0 ms' })
  t.throws(() => connection.write(Buffer.alloc(5_000_000)), {
    message: 'the client read nothing for 0 ms',
  })
  const { remoteAddress, remotePort, localAddress, localPort } = connection
  t.strictSame(new Set([remoteAddress, remotePort, localAddress, localPort]), new Set([undefined]))
  close(client)
  t.throws(() => connection.read(), { message: 'reading from the client failed: ECONNRESET' })
  t.throws(() => connection.write('x'), { code: 'EPIPE', message: /^writing to the client/ })
})

t.test('BlockingConnection: after reset() nothing can be read or written', async (t) => {
  const { connection, client } = await connectPair(t)
  t.strictSame([connection.remoteAddress, connection.localAddress], ['127.0.0.1', '127.0.0.1'])
  t.ok(connection.localPort && connection.remotePort !== connection.localPort)
  connection.unshift(Buffer.from('buffered'))
  send(client, 'unread')
  connection.reset()
  connection.end()
  t.throws(() => connection.read(), /this connection was reset/)
  t.throws(() => connection.write('x'), /already closed/)
  t.notOk(connection.complete(), 'it needs no lingering close')
})

t.test('BlockingConnection: dispose ends it, and every call after complete() throws', async (t) => {
  const { connection, client } = await connectPair(t)
  connection[Symbol.dispose]()
  t.equal(waitForDescriptor(client, 'readable', 25_000), 'ready')
  t.equal(read(client, Buffer.alloc(1)), 0)
  connection.complete()
  const calls = [() => connection.write('x'), () => connection.end(), () => connection.reset()]
  for (const call of [...calls, () => connection.fd]) t.throws(call, /its handler has returned/)
  t.doesNotThrow(() => connection[Symbol.dispose]())
})

t.test('BlockingConnection: needs no lingering close after the EOF of its client', async (t) => {
  const { connection, client } = await connectPair(t)
  connection.timeout = 25_000
  shutdownWrite(client)
  connection.read()
  connection.unshift(Buffer.from('unread'))
  t.notOk(connection.complete())
})

t.test('blocking classes: instanceof recognizes objects from the built package', async (t) => {
  const built = await import(new URL('../../../../../dist/blocking.js', import.meta.url).href)
  t.ok(new built.BlockingConnection(-1) instanceof BlockingConnection)
  t.ok(new built.ConnectionTimeout('slow') instanceof ConnectionTimeout)
  t.ok(new built.ConnectionTimeout('slow') instanceof ConnectionError)
  t.notOk(new built.ConnectionError('ENDED', 'early') instanceof ConnectionTimeout)
})
