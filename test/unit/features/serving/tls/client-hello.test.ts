/**
 * Finding the SNI name in real ClientHellos: whole, in pieces, split into other records, corrupted,
 * and random.
 */

import type { ConnectionOptions } from 'node:tls'
import t from 'tap'
import {
  maxClientHelloBytes,
  parseServerName,
} from '../../../../../src/features/serving/tls/kid/client-hello.js'
import fc from '../../../../support/harness/fast-check.js'
import { captureClientHello, splitIntoRecords } from './hellos.js'

const manyProtocols = (count: number) => Array.from({ length: count }, (_, i) => `protocol-${i}`)
const longName = `${'a'.repeat(60)}.${'b'.repeat(60)}.${'c'.repeat(60)}.test`
const clientOptions: readonly ConnectionOptions[] = [
  { servername: 'a.test' },
  { servername: 'Shop.A.Test', ALPNProtocols: ['h2', 'http/1.1'] },
  { servername: longName, maxVersion: 'TLSv1.2' },
  { servername: 'a.test', minVersion: 'TLSv1.3', ecdhCurve: 'P-521:P-384:X25519' },
  { servername: 'a.test', ALPNProtocols: manyProtocols(500) },
  { servername: '' },
  { servername: '', maxVersion: 'TLSv1.2', ALPNProtocols: ['http/1.1'] },
]
const clientHellos = await Promise.all(
  clientOptions.map(async (options) => ({
    name: options.servername as string,
    bytes: await captureClientHello(options),
  })),
)
const anyHello = fc.constantFrom(...clientHellos)

t.test('SNI: the name is known once the ClientHello is complete, and not before', async (t) => {
  for (const { name, bytes } of clientHellos) {
    t.equal(parseServerName(bytes), name)
    t.equal(
      parseServerName(Buffer.concat([bytes, Buffer.from('more')])),
      name,
      'with more bytes after it',
    )
    const resultsByLength = Array.from(bytes, (_, length) =>
      parseServerName(bytes.subarray(0, length)),
    )
    t.same(new Set(resultsByLength), new Set([undefined]), `${bytes.length} bytes`)
  }
})

t.test('SNI: the ClientHello may be split into any records, even empty ones', async () => {
  const sizes = fc.array(fc.integer({ min: 0, max: 300 }), { maxLength: 20 })
  fc.assert(
    fc.property(anyHello, sizes, fc.nat(), ({ name, bytes }, sizes, cut) => {
      const records = splitIntoRecords(bytes, sizes)
      const cutAt = cut % records.length
      return (
        parseServerName(records) === name &&
        [undefined, name].includes(parseServerName(records.subarray(0, cutAt)))
      )
    }),
  )
})

t.test('SNI: only the beginning of a very long ClientHello is read', async (t) => {
  const bytes = await captureClientHello({
    servername: 'a.test',
    ALPNProtocols: manyProtocols(3_000),
  })
  t.ok(bytes.length > 2 * maxClientHelloBytes)
  t.equal(parseServerName(bytes.subarray(0, maxClientHelloBytes - 1)), undefined)
  t.equal(parseServerName(bytes.subarray(0, maxClientHelloBytes)), 'a.test')
})

t.test('SNI: anything but a ClientHello has no name, without waiting for more bytes', async (t) => {
  const nonHellos = ['GET / HTTP/1.1\r\n', 'SSH-2.0-OpenSSH_9.2p1\r\n', '\x16\x03\x01\x00\x05hello']
  for (const text of [...nonHellos, '\x16\x02\x01\x00\x05', '\x16\x03\x01\xff\xff\x01']) {
    t.equal(parseServerName(Buffer.from(text, 'latin1')), '', JSON.stringify(text))
  }
})

t.test('SNI: parsing any input gives a result within the ClientHello size limit', async (t) => {
  const isDecided = (bytes: Buffer) => {
    const name = parseServerName(bytes)
    return typeof name === 'string' || (name === undefined && bytes.length < maxClientHelloBytes)
  }
  const damages = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 8 })
  fc.assert(
    fc.property(anyHello, damages, fc.boolean(), ({ bytes }, damages, isLong) => {
      const damagedHello = Buffer.concat([
        bytes,
        Buffer.alloc(isLong ? maxClientHelloBytes : 0, bytes),
      ])
      for (const [at, byte] of damages) damagedHello[at % bytes.length] = byte
      return isDecided(damagedHello)
    }),
  )
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 600 }), fc.boolean(), (bytes, isHello) => {
      const head = isHello ? [22, 3, 1, 2, 0, 1, 0, 1, 0xfc] : []
      return isDecided(Buffer.from([...head, ...bytes]))
    }),
  )
  t.equal(parseServerName(Buffer.alloc(500, Buffer.from([22, 3, 1, 0, 0]))), '', 'empty records')
})
