/** ConnectionSocket behaves like a plain net.Socket, except for the stack of a reset error. */

import { once } from 'node:events'
import { openSync } from 'node:fs'
import { Socket } from 'node:net'
import { constants } from 'node:os'
import t from 'tap'
import { ConnectionSocket } from '../../../src/features/handlers/sockets/connection-socket.js'
import { close } from '../../../src/system/descriptors.js'
import { withDefaultTimeout } from '../../system/observe.js'
import { acceptConnection } from '../../system/sockets.js'

t.test('ConnectionSocket: has the same properties as a net.Socket on a descriptor', async (t) => {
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

t.test('ConnectionSocket: serves its client and closes when the client ends', async (t) => {
  const { fd, theirs } = await acceptConnection(t)
  const socketUnderTest = new ConnectionSocket(fd)
  socketUnderTest.on('data', (data) => socketUnderTest.write(`${data}!`))
  theirs.write('hello')
  t.equal(String((await withDefaultTimeout(once(theirs, 'data')))[0]), 'hello!')
  const closed = once(socketUnderTest, 'close')
  theirs.end()
  t.strictSame(await withDefaultTimeout(closed), [false], 'without an error')
})

t.test('ConnectionSocket: ECONNRESET has the usual fields and a one-line stack', async (t) => {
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

t.test('ConnectionSocket: other errors keep their stack', async (t) => {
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

t.test('ConnectionSocket: destroy() forwards all its arguments', async (t) => {
  const { fd } = await acceptConnection(t)
  const socketUnderTest = new ConnectionSocket(fd)
  await withDefaultTimeout(
    new Promise((resolve) =>
      Reflect.apply(socketUnderTest.destroy, socketUnderTest, [null, resolve]),
    ),
  )
  t.ok(socketUnderTest.destroyed, 'the socket is destroyed when the callback runs')
})

t.test('ConnectionSocket: throws for a descriptor that is not a socket', async (t) => {
  const file = openSync('/dev/null', 'r')
  t.throws(() => new ConnectionSocket(file), { code: 'ERR_INVALID_FD_TYPE' })
  close(file)
  t.throws(
    () => new ConnectionSocket(file),
    { code: 'ERR_INVALID_FD_TYPE' },
    'also throws for a closed descriptor',
  )
})
