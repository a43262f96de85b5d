/** The SCGI header parser: what it rejects and when, for any split of any bytes. */

import assert from 'node:assert/strict'
import { test } from 'tap'
import {
  HeaderParser,
  type HeaderResult,
} from '../../../../../src/features/serving/scgi/header-parser.js'
import {
  badRequests,
  encodePairs,
  type HeaderPairs,
  minimalHeader,
  netstring,
  request,
} from '../../../../support/clients/scgi-requests.js'
import fc from '../../../../support/harness/fast-check.js'
import {
  damaged,
  fuzzRuns,
  hostileText,
  isPlainLine,
} from '../../../../support/harness/hostile-input.js'

const limits = { maxHeaderBytes: 65_536, maxHeaders: 256 }

/** Feeds all pieces to a parser. Pieces after the header are appended to `rest`. */
function parse(pieces: readonly Buffer[], parserLimits = limits): HeaderResult {
  const parser = new HeaderParser(parserLimits)
  let result: HeaderResult = { type: 'incomplete' }
  const rest: Buffer[] = []
  for (const piece of pieces) {
    if (result.type === 'complete') rest.push(piece)
    else if (result.type === 'incomplete') result = parser.feed(piece)
  }
  if (result.type !== 'complete') return result
  return { ...result, bodyStart: Buffer.concat([result.bodyStart, ...rest]) }
}

function splitAt(bytes: Buffer, at: readonly number[]): Buffer[] {
  const edges = [0, ...at.map((n) => n % (bytes.length + 1)).sort((a, b) => a - b), bytes.length]
  return edges.slice(1).map((edge, i) => bytes.subarray(edges[i], edge))
}

test('SCGI header: the last value of any other name wins, also of HTTP_HOST', async (t) => {
  const repeated = 'A\0a\0HTTP_HOST\0b\0A\0\0HTTP_HOST\0c\0SCGI\x001\0'
  const result = parse([netstring(minimalHeader + repeated)])
  t.has(result, { type: 'complete', env: { A: '', HTTP_HOST: 'c', SCGI: '1' } })
})

test('SCGI header: repeated HTTP headers are joined into one value', async (t) => {
  const repeatedHeaders =
    'HTTP_ACCEPT\0a\0HTTP_COOKIE\0b=1\0HTTP_ACCEPT\0\0HTTP_COOKIE\0c=2\0HTTP_ACCEPT\0d\0'
  const result = parse([netstring(minimalHeader + repeatedHeaders)])
  t.match(result, { type: 'complete', env: { HTTP_ACCEPT: 'a, , d', HTTP_COOKIE: 'b=1; c=2' } })
})

test('SCGI header: is parsed into variables, and the bytes after it are returned as the body', async (t) => {
  // Every byte except NUL is preserved, one character per byte.
  const nonNulBytes = Buffer.from(Array.from({ length: 255 }, (_, i) => i + 1)).toString('latin1')
  const env = {
    REQUEST_METHOD: 'POST',
    EMPTY: '',
    ['__proto__']: 'a name like any other',
    toString: 'another',
    [nonNulBytes]: nonNulBytes,
  }
  const result = parse([request('What is the answer to life?', env)])
  if (result.type !== 'complete') throw new Error(result.type)
  t.equal(result.contentLength, 27)
  t.equal(String(result.bodyStart), 'What is the answer to life?')
  t.equal(Object.getPrototypeOf(result.env), null)
  const first = { CONTENT_LENGTH: '27', SCGI: '1' }
  t.strictSame(Object.entries(result.env), Object.entries({ ...first, ...env }))
})

test('SCGI header: the largest allowed sizes are accepted', async (t) => {
  const maxPairs = [
    ['CONTENT_LENGTH', '9007199254740991'],
    ['SCGI', '1'],
  ] as const
  t.match(parse([netstring(encodePairs(maxPairs))]), { contentLength: Number.MAX_SAFE_INTEGER })
  const pairs: HeaderPairs = [
    ...maxPairs,
    ...Array.from({ length: 254 }, (_, i) => [`H${i}`, ''] as const),
  ]
  t.match(parse([netstring(encodePairs(pairs))]), { type: 'complete' }, '256 headers')
  const filler = 'x'.repeat(65_536 - encodePairs(maxPairs).length - 'FILLER'.length - 2)
  const maxSizeHeaders = encodePairs([...maxPairs, ['FILLER', filler]])
  t.equal(maxSizeHeaders.length, 65_536)
  t.match(parse([netstring(maxSizeHeaders)]), { type: 'complete' }, '65536 bytes')
})

for (const { title, bytes, reason } of badRequests) {
  test(`SCGI header: rejects ${title}`, async (t) => {
    for (const pieces of [[bytes], [...bytes].map((byte) => Buffer.from([byte]))]) {
      t.match(parse(pieces), { type: 'malformed', reason })
    }
  })
}

test('SCGI header: every prefix of a valid header is incomplete', async (t) => {
  const bytes = request('', { A: 'b' })
  for (let length = 0; length < bytes.length; length++) {
    t.strictSame(parse([bytes.subarray(0, length)]), { type: 'incomplete' })
  }
})

test('SCGI header: the result is the same for any split of the bytes', async () => {
  const text = fc.string({ unit: 'binary-ascii', maxLength: 20 }).map((s) => s.replaceAll('\0', ''))
  const validInput = fc
    .tuple(fc.string({ unit: 'binary', maxLength: 50 }), fc.dictionary(text, text, { maxKeys: 8 }))
    .map(([body, env]) => request(body, env))
  const anyInput = fc.oneof(
    validInput,
    fc.constantFrom(...badRequests.map(({ bytes }) => bytes)),
    fc.uint8Array({ maxLength: 60 }).map((bytes) => Buffer.from(bytes)),
  )
  const cuts = fc.array(fc.nat(), { maxLength: 12 })
  fc.assert(
    fc.property(anyInput, cuts, (bytes, at) => {
      assert.deepStrictEqual(parse(splitAt(bytes, at)), parse([bytes]))
    }),
    { numRuns: 300 },
  )
})

test('SCGI header: hostile bytes give strings or an error that is safe to log', async () => {
  const name = fc.oneof(hostileText, fc.constantFrom('__proto__', 'toString', 'SCGI', 'HTTP_A'))
  const requests = fc
    .dictionary(name, hostileText, { maxKeys: 3 })
    .map((env) => request('body', env))
  fc.assert(
    fc.property(damaged(requests), (bytes) => {
      const result = parse([bytes])
      if (result.type === 'incomplete') return true
      if (result.type === 'malformed') return isPlainLine(result.reason)
      const hasOnlyStrings = Object.values(result.env).every((value) => typeof value === 'string')
      return hasOnlyStrings && Number.isSafeInteger(result.contentLength)
    }),
    { numRuns: fuzzRuns },
  )
})

test("SCGI header: a parser's memory is bounded, however much is sent", async (t) => {
  const before = process.memoryUsage().arrayBuffers
  const parsers = Array.from({ length: 50 }, () => new HeaderParser(limits))
  const piece = Buffer.alloc(65_536, 'x')
  for (const parser of parsers) {
    parser.feed(Buffer.from('65536:'))
    t.match(parser.feed(piece), { type: 'incomplete' })
    t.match(parser.feed(piece), { type: 'malformed' })
  }
  const grownBytes = process.memoryUsage().arrayBuffers - before
  t.ok(grownBytes < 50 * 65_536 + 10_000_000, `${grownBytes} bytes`)
})
