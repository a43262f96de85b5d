/**
 * Tests that LineSplitter delivers the same lines however the bytes are chunked, and none too long.
 */

import t from 'tap'
import { MAX_LINE_BYTES } from '../../../src/protocol/limits.js'
import { LineSplitter } from '../../../src/protocol/line-splitter.js'
import fc from '../../support/harness/fast-check.js'

/** The result of feeding these chunks in order. */
function split(chunks: readonly Uint8Array[]): { lines: string[]; tooLong: number } {
  const out = { lines: [] as string[], tooLong: 0 }
  const splitter = new LineSplitter(
    (line) => out.lines.push(line),
    () => {
      out.tooLong++
    },
  )
  // Reuse and overwrite one buffer, as a real reader does.
  const buffer = Buffer.alloc(4096, '\n')
  for (const chunk of chunks) {
    buffer.fill('\n')
    buffer.set(chunk)
    splitter.feed(buffer, chunk.length)
  }
  return out
}

const bytes = (text: string): Buffer => Buffer.from(text, 'latin1')

/** The reference implementation: split at newlines, and stop at the first line that is too long. */
function referenceSplit(whole: Buffer): { lines: string[]; tooLong: number } {
  const parts = whole.toString('latin1').split('\n')
  const rest = parts.pop() as string
  const longLineIndex = parts.findIndex((line) => line.length >= MAX_LINE_BYTES)
  if (longLineIndex !== -1) return { lines: parts.slice(0, longLineIndex), tooLong: 1 }
  return { lines: parts, tooLong: rest.length >= MAX_LINE_BYTES ? 1 : 0 }
}

t.test('LineSplitter: accepts a line of 64 bytes including its newline, but not 65', async (t) => {
  const longestLine = 'x'.repeat(MAX_LINE_BYTES - 1)
  t.strictSame(split([bytes(`${longestLine}\n`)]), { lines: [longestLine], tooLong: 0 })
  t.strictSame(split([bytes(longestLine), bytes('\n')]), { lines: [longestLine], tooLong: 0 })
  t.strictSame(split([bytes(`a\n${longestLine}x\nb\n`), bytes('c\n')]), {
    lines: ['a'],
    tooLong: 1,
  })
})

t.test('LineSplitter: reports an unterminated line once, as soon as it cannot fit', async (t) => {
  t.strictSame(split([bytes('x'.repeat(MAX_LINE_BYTES))]), { lines: [], tooLong: 1 })
  t.strictSame(split(Array.from({ length: 1_000 }, () => bytes('xxx'))), { lines: [], tooLong: 1 })
})

t.test(
  'LineSplitter: delivers nothing after stop(), even if that is called from onLine',
  async (t) => {
    const lines: string[] = []
    const splitter = new LineSplitter(
      (line) => {
        lines.push(line)
        if (line === 'b') splitter.stop()
      },
      () => t.fail('not too long'),
    )
    splitter.feed(bytes('a\nb\nc\n'))
    splitter.feed(bytes('d\n'))
    splitter.feed(bytes('x'.repeat(MAX_LINE_BYTES)))
    t.strictSame(lines, ['a', 'b'])
  },
)

t.test('LineSplitter: any chunking of any bytes gives the same lines, none too long', async () => {
  const line = fc.string({ unit: 'binary-ascii', maxLength: 70 })
  const inputArbitrary = fc.oneof(
    fc.array(line, { maxLength: 12 }).map((lines) => bytes(lines.join('\n'))),
    fc.uint8Array({ maxLength: 400 }).map((array) => Buffer.from(array)),
  )
  const byByte = bytes('idle 8\naccepted 1 1\n\n\0\xff\nhalf a li')
  const cuts = fc.array(fc.nat({ max: 400 }), { maxLength: 20 })
  fc.assert(
    fc.property(inputArbitrary, cuts, (whole, cuts) => {
      const edges = [0, ...cuts.filter((cut) => cut < whole.length), whole.length]
      edges.sort((a, b) => a - b)
      const chunks = edges.slice(1).map((edge, i) => whole.subarray(edges[i], edge))
      const out = split(chunks)
      const expected = referenceSplit(whole)
      return (
        JSON.stringify(out) === JSON.stringify(expected) &&
        out.lines.every((each) => each.length < MAX_LINE_BYTES)
      )
    }),
    { numRuns: 3_000, examples: [[byByte, [...byByte.keys()]]] },
  )
})
