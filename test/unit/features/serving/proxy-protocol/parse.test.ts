/**
 * The PROXY header parser: what it accepts, what it rejects and when, for any split of any bytes.
 */

import assert from 'node:assert/strict'
import { isIP } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import {
  crc32c,
  parseProxyHeader,
} from '../../../../../src/features/serving/proxy-protocol/parse.js'
import fc from '../../../../support/harness/fast-check.js'
import { damaged, fuzzRuns, isPlainLine } from '../../../../support/harness/hostile-input.js'
import { invalidHeaders, validHeaders, withChecksum } from './headers.js'

t.test(
  'PROXY header: a valid one is parsed at its last byte, and later bytes are ignored',
  async () => {
    for (const [name, bytes, addresses] of validHeaders) {
      for (let length = 0; length < bytes.length; length++) {
        assert.equal(
          parseProxyHeader(bytes.subarray(0, length)),
          'more',
          `${name}, ${length} bytes`,
        )
      }
      for (const rest of ['', 'G', '\r\n', 'PROXY UNKNOWN\r\n', '\0'.repeat(5000)]) {
        const parsed = parseProxyHeader(Buffer.concat([bytes, Buffer.from(rest)]))
        assert.deepEqual(parsed, { headerLength: bytes.length, addresses }, name)
      }
    }
  },
)

t.test(
  'PROXY header: an invalid one is rejected, and more bytes never make it valid',
  async (t) => {
    for (const [name, bytes, expectedError] of invalidHeaders) {
      const parsed = parseProxyHeader(bytes)
      t.match(parsed, { error: expectedError }, name)
      let isRefused = false
      for (let length = 0; length <= bytes.length; length++) {
        const now = typeof parseProxyHeader(bytes.subarray(0, length)) === 'object'
        assert.ok(now || !isRefused, `${name}: ${length} bytes are good again`)
        isRefused = now
      }
      assert.ok(isRefused, name)
    }
  },
)

t.test(
  'PROXY header: an impossible first byte and an early end of line are rejected at once',
  async (t) => {
    for (const byte of Array.from({ length: 256 }, (_, byte) => byte)) {
      const parsed = parseProxyHeader(Buffer.from([byte]))
      const canStartHeader = byte === 0x50 || byte === 0x0d
      assert.equal(parsed === 'more', canStartHeader, `byte ${byte}`)
    }
    t.match(parseProxyHeader(Buffer.from('PROXY T\r\n')), { error: String })
  },
)

t.test('PROXY header: the checksum covers every byte', async (t) => {
  const { length } = withChecksum()
  const checksumOffset = withChecksum().indexOf(Buffer.from([3, 0, 4]))
  for (let index = 0; index < length; index++) {
    const parsed = parseProxyHeader(withChecksum(index))
    // These two flips yield LOCAL and "no transport", which carry no address that would be trusted.
    if (index === 12 || index === 13) t.match(parsed, { addresses: { kind: 'unknown' } })
    // With another type the TLV is not a checksum, and the checksum is optional.
    else if (index === checksumOffset) t.match(parsed, { addresses: { kind: 'tcp' } })
    // A larger length makes the parser wait for more bytes.
    else if (parsed !== 'more') assert.ok('error' in parsed, `byte ${index}`)
  }
  t.equal(crc32c(Buffer.from('123456789')), 0xe3069283, "the check value of CRC-32C's definition")
  t.equal(crc32c(new Uint8Array(32)), 0x8a9136aa)
})

/**
 * Almost valid input: valid and invalid headers, concatenated, truncated, and with a few bytes
 * changed.
 */
const almostValid = fc
  .tuple(
    fc.array(fc.constantFrom(...[...validHeaders, ...invalidHeaders].map(([, bytes]) => bytes)), {
      minLength: 1,
      maxLength: 2,
    }),
    fc.array(fc.tuple(fc.nat(130), fc.nat(255)), { maxLength: 3 }),
    fc.nat(300),
  )
  .map(([headers, changes, length]) => {
    const bytes = Buffer.concat(headers).subarray(0, length)
    for (const [index, byte] of changes) if (index < bytes.length) bytes[index] = byte
    return bytes
  })

t.test(
  'PROXY header: parsing a prefix of any bytes never contradicts parsing all of them',
  async () => {
    const numRuns = Number(process.env.RUNS ?? 100_000)
    const check = (input: Uint8Array, cut: number) => {
      const bytes = Buffer.from(input)
      const [before, parsed] = [parseProxyHeader(bytes.subarray(0, cut)), parseProxyHeader(bytes)]
      if (parsed === 'more') return before === 'more' && bytes.length < 4096
      if ('error' in parsed) return parsed.error !== '' && (before === 'more' || 'error' in before)
      const isConsistent = before === 'more' || isDeepStrictEqual(before, parsed)
      return isConsistent && parsed.headerLength <= Math.min(bytes.length, 4096)
    }
    fc.assert(fc.property(almostValid, fc.nat(300), check), { numRuns })
    const anyBytes = fc.uint8Array({ maxLength: 200 })
    fc.assert(fc.property(anyBytes, fc.nat(200), check), { numRuns: numRuns / 10 })
  },
)

t.test(
  'PROXY header: hostile bytes give real addresses or an error that is safe to log',
  async () => {
    const headers = fc.constantFrom(
      ...[...validHeaders, ...invalidHeaders].map(([, bytes]) => bytes),
    )
    fc.assert(
      fc.property(damaged(headers), (bytes) => {
        const parsed = parseProxyHeader(bytes)
        if (parsed === 'more') return bytes.length < 4096
        if ('error' in parsed) return isPlainLine(parsed.error)
        if (parsed.addresses.kind !== 'tcp') return true
        const { source, destination } = parsed.addresses
        return [source, destination].every(
          ({ address, port }) => isIP(address) > 0 && port < 65_536,
        )
      }),
      { numRuns: fuzzRuns },
    )
  },
)
