/**
 * A channel's frames decode the same however the bytes are split, and invalid bytes are rejected.
 */

import t from 'tap'
import {
  encodeFrame,
  type Frame,
} from '../../../../../../src/features/serving/messages/ipc/frames.js'
import type { Data } from '../../../../../../src/protocol/messaging.js'
import fc from '../../../../../support/harness/fast-check.js'
import { decodeChunks, fuzzFrames } from './mutate.js'

const messageFrame = (type: string, data?: Data) =>
  Buffer.concat(encodeFrame('message', type, 0, data))

t.test('IPC frames: are encoded as docs/reference/messages.md specifies', async (t) => {
  const [question] = encodeFrame('question', 'sum', 258, [1, 2])
  t.equal(question?.toString('hex'), `${'00000008'}${'00000102'}${'01010300'}73756d5b312c325d`)
  t.equal(messageFrame('x', Buffer.of(1, 2)).toString('hex').slice(16), '00020100780102')
  t.equal(messageFrame('x').toString('hex'), '00000001000000000000010078')
})

t.test(
  'IPC frames: binary data is not copied when sent, or when it arrives in one chunk',
  async (t) => {
    const data = Buffer.from('some bytes')
    const [, sent] = encodeFrame(
      'message',
      'x',
      0,
      new Uint8Array(data.buffer, data.byteOffset, 10),
    )
    t.equal(sent?.buffer, data.buffer)
    const chunk = messageFrame('x', data)
    t.equal(decodeChunks([chunk]).frames[0]?.data.buffer, chunk.buffer)
  },
)

t.test('IPC frames: the sender rejects unserializable data and invalid types', async (t) => {
  t.throws(() => messageFrame('x', () => 1), /a function cannot be serialized as JSON/)
  t.throws(() => messageFrame('x', 1n), TypeError)
  for (const type of ['', 'ü', 'a\n', 'x'.repeat(256)])
    t.throws(() => messageFrame(type), /255 printable/)
})

t.test('IPC frames: invalid bytes are rejected as early as possible', async (t) => {
  const validFrame = Buffer.concat(encodeFrame('question', 'sum', 1, [1]))
  const patchFrame = (offset: number, ...bytes: number[]) => {
    const badFrame = Buffer.from(validFrame)
    badFrame.set(bytes, offset)
    return badFrame
  }
  for (const [bytes, refusal] of [
    [patchFrame(0, 255), 'a message of 4278190086 bytes, but the limit is 8192'],
    [patchFrame(0, 0, 0, 0, 2), 'a type that is longer than its message'],
    [patchFrame(4, 0, 0, 0, 0), 'a question without an ID'],
    [patchFrame(8, 0), 'a message with an ID'],
    [patchFrame(8, 2), 'an answer with a type'],
    [patchFrame(8, 9), 'a message of kind 9'],
    [patchFrame(9, 9), 'data in unknown format 9'],
    [patchFrame(9, 0), 'data without a format'],
    [patchFrame(10, 0), 'a question without a type'],
    [patchFrame(11, 1), 'a header that does not end with 0'],
    [patchFrame(12, 7), 'a type that is not printable'],
    [patchFrame(15, 0x7b), 'data that is not JSON'],
    [validFrame.subarray(0, -1), 'within a message'],
  ] as const) {
    t.strictSame(decodeChunks([bytes]), { frames: [], refusal })
    // Earlier frames are still delivered.
    t.equal(decodeChunks([validFrame, bytes]).frames.length, 1)
  }
  // An excessive length is rejected from the header alone.
  t.match(decodeChunks([patchFrame(0, 255).subarray(0, 12)]).refusal, /the limit is 8192/)
})

const arbitraryData = fc.oneof(
  fc.json().map((text) => JSON.parse(text)),
  fc.uint8Array(),
  fc.constant(undefined),
)
const arbitraryType = fc.string({ unit: 'grapheme-ascii', minLength: 1, maxLength: 255 })
const arbitraryId = fc.integer({ min: 1, max: 2 ** 32 - 1 })
const arbitraryFrameArgs = fc.oneof(
  fc.tuple(fc.constantFrom('message', 'relay'), arbitraryType, fc.constant(0), arbitraryData),
  fc.tuple(fc.constant('question'), arbitraryType, arbitraryId, arbitraryData),
  fc.tuple(fc.constantFrom('answer', 'refusal'), fc.constant(''), arbitraryId, arbitraryData),
) as fc.Arbitrary<Parameters<typeof encodeFrame>>

t.test('IPC frames: any sequence round-trips, split at every byte', async (t) => {
  const isSame = (frames: readonly Frame[], all: readonly Parameters<typeof encodeFrame>[]) =>
    t.strictSame(
      frames.map(({ kind, type, id, data }) => [kind, type, id, data]),
      all.map(([kind, type, id, data]) => [
        kind,
        type,
        id,
        data instanceof Uint8Array ? Buffer.from(data) : data,
      ]),
    )
  fc.assert(
    fc.property(fc.array(arbitraryFrameArgs, { minLength: 1, maxLength: 3 }), (all) => {
      const bytes = Buffer.concat(all.flatMap((frame) => encodeFrame(...frame)))
      const singleByteChunks = [...bytes].map((byte) => Buffer.of(byte))
      if (!isSame(decodeChunks(singleByteChunks).frames, all)) return false
      for (let splitOffset = 0; splitOffset <= bytes.length; splitOffset++) {
        const { frames, refusal } = decodeChunks([
          bytes.subarray(0, splitOffset),
          bytes.subarray(splitOffset),
        ])
        if (frames.length !== all.length || refusal !== '') return false
      }
      return isSame(decodeChunks([bytes]).frames, all)
    }),
    { numRuns: 100 },
  )
})

t.test('IPC frames: mutated streams are either decoded or rejected, and never crash', async (t) => {
  const { refused, read } = fuzzFrames(1, 5_000)
  t.ok(refused > 1_000 && read > 1_000, `${refused} were refused, ${read} frames were read`)
})
