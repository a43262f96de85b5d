/** Reading the SNI name from a stream: in any number of pieces, leaving all bytes for TLS. */

import { once } from 'node:events'
import { PassThrough } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import t from 'tap'
import type { ConnectionSocket } from '../../../../../src/features/serving/sockets/connection-socket.js'
import { readServerName } from '../../../../../src/features/serving/tls/kid/sni.js'
import { captureClientHello } from './hellos.js'

const hello = await captureClientHello({ servername: 'a.test' })

/**
 * Starts reading the name from a new stream. Returns the stream and the names that were reported.
 */
function startReading() {
  const stream = Object.assign(new PassThrough(), { descriptor: -1 })
  const names: string[] = []
  readServerName(stream as unknown as ConnectionSocket, (name) => names.push(name))
  return { stream, names }
}

t.test('SNI: the ClientHello may arrive byte by byte, and every byte stays readable', async (t) => {
  const { stream, names } = startReading()
  for (const byte of hello) {
    t.same(names, [])
    stream.write(Buffer.of(byte))
    await new Promise(setImmediate)
  }
  t.same(names, ['a.test'])
  t.same([stream.listenerCount('readable'), stream.listenerCount('error')], [0, 0])
  stream.end('more')
  t.same(await buffer(stream), Buffer.concat([hello, Buffer.from('more')]))
})

t.test('SNI: no name is reported for a client that disconnects first', async (t) => {
  for (const disconnect of [
    (stream: PassThrough) => stream.end(),
    (stream: PassThrough) => stream.destroy(new Error('reset')),
  ]) {
    const { stream, names } = startReading()
    stream.write(hello.subarray(0, 100))
    await new Promise(setImmediate)
    disconnect(stream)
    await new Promise((resolve) => stream.once('close', resolve))
    t.same(names, [])
  }
  const { stream, names } = startReading()
  stream.once('readable', () => stream.destroy()).write(hello)
  await once(stream, 'close')
  await new Promise(setImmediate)
  t.same(names, [], 'not even if it disconnects in the same turn')
})
