/** ConnectionSocket behaves like a plain net.Socket, except for the stack of a reset error. */

import { once } from 'node:events'
import { openSync } from 'node:fs'
import { Socket } from 'node:net'
import { constants } from 'node:os'
import { buffer } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { ConnectionSocket } from '../../../../src/features/serving/sockets/connection-socket.js'
import { close } from '../../../../src/system/descriptors.js'
import { waitUntil } from '../../../support/harness/processes.js'
import { withDefaultTimeout } from '../../system/observe.js'
import { acceptConnection } from '../../system/sockets.js'

test('ConnectionSocket: has the same properties as a net.Socket on a descriptor', async (t) => {
  const { fd } = await acceptConnection(t)
  const socketUnderTest = new ConnectionSocket(fd)
  const plainSocket = new Socket({
    fd: (await acceptConnection(t)).fd,
    readable: true,
    writable: true,
  })
  t.ok(socketUnderTest instanceof Socket, 'is an instance of net.Socket')
  const propertiesOf = (socket: Socket) => ({
    allowHalfOpen: socket.allowHalfOpen,
    readable: socket.readable,
    readableHighWaterMark: socket.readableHighWaterMark,
    readableObjectMode: socket.readableObjectMode,
    readableFlowing: socket.readableFlowing,
    writable: socket.writable,
    writableHighWaterMark: socket.writableHighWaterMark,
    writableObjectMode: socket.writableObjectMode,
    readyState: socket.readyState,
    remoteFamily: socket.remoteFamily,
    timeout: socket.timeout,
    listeners: socket.eventNames(),
  })
  t.strictSame(propertiesOf(socketUnderTest), propertiesOf(plainSocket))
  for (const socket of [socketUnderTest, plainSocket]) socket.destroy()
  await withDefaultTimeout(
    Promise.all([socketUnderTest, plainSocket].map((socket) => once(socket, 'close'))),
  )
})

test('ConnectionSocket: serves its client and closes when the client ends', async (t) => {
  const { fd, theirs } = await acceptConnection(t)
  const socketUnderTest = new ConnectionSocket(fd)
  socketUnderTest.on('data', (data) => socketUnderTest.write(`${data}!`))
  theirs.write('hello')
  t.equal(String((await withDefaultTimeout(once(theirs, 'data')))[0]), 'hello!')
  const closed = once(socketUnderTest, 'close')
  theirs.end()
  t.strictSame(await withDefaultTimeout(closed), [false], 'without an error')
})

test('ConnectionSocket: ECONNRESET has the usual fields and a one-line stack', async (t) => {
  const { fd, theirs } = await acceptConnection(t)
  const socketUnderTest = new ConnectionSocket(fd)
  const failed = once(socketUnderTest, 'error')
  const closed = new Promise((resolve) => socketUnderTest.once('close', resolve))
  theirs.resetAndDestroy()
  const [error] = (await withDefaultTimeout(failed)) as [NodeJS.ErrnoException]
  const { ECONNRESET } = constants.errno
  t.match(error, { code: 'ECONNRESET', syscall: 'read', message: 'read ECONNRESET' })
  t.equal(error.errno, -ECONNRESET)
  t.equal(error.stack, 'Error: read ECONNRESET')
  t.equal(await withDefaultTimeout(closed), true)
})

test('ConnectionSocket: other errors keep their stack', async (t) => {
  const [errno, code] = [-constants.errno.ECONNRESET, 'ECONNRESET']
  for (const fields of [
    { errno: -constants.errno.EISDIR, code: 'EISDIR', syscall: 'read' },
    { errno, code, syscall: 'write' },
    { code },
    { errno, code, syscall: 'read', query: 'of a database that the handler asked' },
  ]) {
    const { fd } = await acceptConnection(t)
    const socketUnderTest = new ConnectionSocket(fd)
    const failed = once(socketUnderTest, 'error')
    const error = Object.assign(new Error('of the handler'), fields)
    socketUnderTest.destroy(error)
    t.equal((await withDefaultTimeout(failed))[0], error)
    t.match(error.stack, /connection-socket\.test/, JSON.stringify(fields))
  }
})

test('ConnectionSocket: destroy() forwards all its arguments', async (t) => {
  const { fd } = await acceptConnection(t)
  const socketUnderTest = new ConnectionSocket(fd)
  await withDefaultTimeout(
    new Promise((resolve) =>
      Reflect.apply(socketUnderTest.destroy, socketUnderTest, [null, resolve]),
    ),
  )
  t.ok(socketUnderTest.destroyed, 'the socket is destroyed when the callback runs')
})

test('ConnectionSocket: throws for a descriptor that is not a socket', async (t) => {
  const file = openSync('/dev/null', 'r')
  t.throws(() => new ConnectionSocket(file), { code: 'ERR_INVALID_FD_TYPE' })
  close(file)
  t.throws(
    () => new ConnectionSocket(file),
    { code: 'ERR_INVALID_FD_TYPE' },
    'also throws for a closed descriptor',
  )
})

/** A socket whose owner logs its callbacks, and its client. */
async function openOwnedSocket(t: Test) {
  const { fd, theirs: client } = await acceptConnection(t)
  const socket = new ConnectionSocket(fd)
  const log: string[] = []
  socket.owner = {
    onSocketChange: (change) => log.push(change),
    failed: ({ message }) => log.push(message),
    onDataAfterIdle: (bytes) => log.push(`data ${bytes}`) > 0,
  }
  client.on('error', () => {}).allowHalfOpen = true
  t.teardown(() => void socket.destroy())
  const waitFor = (entry: string) => waitUntil(() => log.includes(entry), entry)
  return { socket, client, log, waitFor }
}

test("ConnectionSocket: notifies its owner of each closing stage, in order with the app's listeners", async (t) => {
  const { socket, client, log, waitFor } = await openOwnedSocket(t)
  for (const event of ['end', 'close']) socket.on(event, () => log.push(`${event} listener`))
  socket.resume().end('bye')
  await waitFor('finished')
  client.end()
  await waitFor('closed')
  t.strictSame(log, [
    'ended',
    'finished',
    'clientEnded',
    'end listener',
    'close listener',
    'closed',
  ])
})

test('ConnectionSocket: reports a lost response only if end() gets data that it cannot send', async (t) => {
  const { socket, log } = await openOwnedSocket(t)
  const other = await openOwnedSocket(t)
  socket.on('error', () => {}).end('first')
  socket.end().end(() => {})
  t.strictSame(log.splice(0), ['ended', 'ended', 'ended'])
  socket.end('second')
  other.socket.destroy().end('late')
  for (const [entry] of [log, other.log]) t.match(entry, /^a response was lost/)
})

test("ConnectionSocket: holdsEnd delays the client's FIN or reset until its callback is called", async (t) => {
  for (const closeClient of ['end', 'resetAndDestroy'] as const) {
    const { socket, client, log, waitFor } = await openOwnedSocket(t)
    let resume = () => {}
    socket.resume().holdsEnd = (callback) => {
      resume = callback
      return log.push('held') > 0
    }
    client[closeClient]()
    await waitFor('held')
    await new Promise(setImmediate)
    t.strictSame([socket.destroyed, socket.readableEnded], [false, false], closeClient)
    socket.holdsEnd = undefined
    resume()
    await waitFor('closed')
    t.ok(socket.clientHasEnded)
  }
})

test('ConnectionSocket: the first bytes on an idle socket go to its owner, not to data listeners', async (t) => {
  const { socket, client, log, waitFor } = await openOwnedSocket(t)
  socket.on('data', () => log.push('data')).isSilent = true
  client.write('hello')
  await waitFor('data hello')
  t.strictSame(log, ['data hello'])
})

test('ConnectionSocket: dropRest removes all readers, and discards input up to its limit', async (t) => {
  for (const event of ['data', 'readable']) {
    const { socket, client } = await openOwnedSocket(t)
    t.ok(socket.on(event, () => t.fail('a reader is left')).isRead)
    socket.dropRest(3)
    t.notOk(socket.isRead)
    const isPausedAfter = async (text: string) => {
      const total = socket.bytesRead + text.length
      client.write(text)
      await waitUntil(() => socket.bytesRead === total, 'the bytes')
      return socket.isPaused()
    }
    t.strictSame([await isPausedAfter('abc'), await isPausedAfter('d')], [false, true], event)
  }
})

test('ConnectionSocket: destroySoon lingers only if more input may come', async (t) => {
  const table: [string, Partial<ConnectionSocket>, boolean, number | undefined][] = [
    ['by default', {}, false, Number.POSITIVE_INFINITY],
    ['an earlier limit stays', { mayDrop: 5 }, false, 5],
    ['the request was complete', { expectsNothing: true }, true, undefined],
    ['no owner limits the time', { owner: undefined }, true, undefined],
  ]
  for (const [title, fields, ...expected] of table) {
    const { socket } = await openOwnedSocket(t)
    Object.assign(socket, fields).destroySoon()
    await withDefaultTimeout(once(socket, 'finish'))
    t.strictSame([socket.destroyed, socket.mayDrop], expected, title)
  }
})

test('ConnectionSocket: resetAndDestroy resets the client without lingering', async (t) => {
  const { socket, client } = await openOwnedSocket(t)
  socket.resetAndDestroy()
  const [error] = await withDefaultTimeout(once(client.resume(), 'error'))
  t.strictSame([error.code, socket.destroyed, socket.clientHasEnded], ['ECONNRESET', true, false])
})

test('ConnectionSocket: sends corked writes whole and in order, even empty ones', async (t) => {
  const { fd, theirs } = await acceptConnection(t)
  const socket = new ConnectionSocket(fd)
  const batches = [
    ['é', ''],
    [Buffer.from('b'), ''],
    ['', 'c'],
    ['d', 'e'],
    ['f', '', 'g'],
    ['', ''],
  ]
  for (const batch of batches) {
    socket.cork()
    const written = batch.map((chunk) => new Promise((resolve) => socket.write(chunk, resolve)))
    socket.uncork()
    await withDefaultTimeout(Promise.all(written))
  }
  const closed = once(socket.end().resume(), 'close')
  t.equal(Buffer.concat(await withDefaultTimeout(theirs.toArray())).toString(), 'ébcdefg')
  theirs.end()
  await withDefaultTimeout(closed)
})

test('ConnectionSocket: setTimeout disables the timer for a value that ignoresTimeout matches', async (t) => {
  const { socket } = await openOwnedSocket(t)
  socket.ignoresTimeout = (timeoutMs) => timeoutMs === 500_000
  const timeouts = [600_000, 500_000, 600_000, 0, 0].map((each) => socket.setTimeout(each).timeout)
  t.strictSame(timeouts, [600_000, 0, 600_000, 0, 0])
  t.equal(socket.setTimeout(500_000, () => {}).timeout, 500_000, "a callback is the app's own")
  t.equal(socket.listenerCount('timeout'), 1)
})

test('ConnectionSocket: corked writes arrive unchanged, whether they are joined or not', async (t) => {
  const { fd, theirs } = await acceptConnection(t)
  const socket = new ConnectionSocket(fd)
  const received = buffer(theirs)
  const allBytes = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte))
  const pieces: readonly (readonly [string | Buffer, BufferEncoding])[] = [
    ['', 'latin1'],
    ['caf\u00e9', 'latin1'],
    ['\u20ac', 'utf8'],
    [allBytes, 'latin1'],
    [Buffer.alloc(5_000, 0xff), 'utf8'],
  ]
  const pairs = pieces.flatMap((first) => pieces.map((second) => [first, second]))
  const batches = [...pairs, ...pairs.flatMap((pair) => pieces.map((third) => [...pair, third]))]
  for (const batch of batches) {
    socket.cork()
    const writes = batch.map((piece) => new Promise((resolve) => socket.write(...piece, resolve)))
    socket.uncork()
    await Promise.all(writes)
  }
  const expected = Buffer.concat(
    batches
      .flat()
      .map(([chunk, encoding]) =>
        typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk,
      ),
  )
  t.equal(socket.bytesWritten, expected.length)
  socket.end()
  t.ok(expected.equals(await withDefaultTimeout(received)))
})
