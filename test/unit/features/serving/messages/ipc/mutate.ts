/**
 * A fuzzer that mutates frames and decodes them. The tests run a few thousand streams, and `npm run
 * faults` more.
 */

import { isDeepStrictEqual } from 'node:util'
import { ChannelError } from '../../../../../../src/features/serving/messages/ipc/errors.js'
import {
  encodeFrame,
  type Frame,
  FrameReader,
} from '../../../../../../src/features/serving/messages/ipc/frames.js'
import { seededRandom } from '../../../../../../src/tools/herd/statistics/random.js'

const validStream = Buffer.concat([
  ...encodeFrame('question', 'sum', 1, { numbers: [1, 2, 3], deep: [[['x']]] }),
  ...encodeFrame('message', 'a picture', 0, Buffer.from('some bytes\0\xff')),
  ...encodeFrame('answer', '', 7, 'long ago'),
  ...encodeFrame('refusal', '', 8, 'no'),
  ...encodeFrame('relay', 'news', 0, undefined),
])

/** The totals over all mutated streams. */
export interface FuzzTotals {
  /** Streams that were rejected. */
  refused: number
  /** Frames that were decoded. */
  read: number
}

/**
 * Fuzzes `count` streams. @throws Error if splitting a stream changes the result, or it fails with
 * an unexpected error
 */
export function fuzzFrames(seed: number, count: number): FuzzTotals {
  const random = seededRandom(seed)
  const randomBelow = (limit: number) => Math.floor(random() * limit)
  const totals: FuzzTotals = { refused: 0, read: 0 }
  for (let i = 0; i < count; i++) {
    let bytes: Buffer = Buffer.from(validStream)
    for (let changesLeft = 1 + randomBelow(3); changesLeft > 0; changesLeft--)
      bytes = mutateBytes(bytes, randomBelow)
    const splitOffset = randomBelow(bytes.length + 1)
    const wholeResult = decodeChunks([bytes])
    const splitResult = decodeChunks([bytes.subarray(0, splitOffset), bytes.subarray(splitOffset)])
    if (!isDeepStrictEqual(wholeResult, splitResult)) {
      throw new Error(`seed ${seed}, stream ${i}: cut at ${splitOffset} it reads otherwise`)
    }
    if (!['', 'within a message'].includes(wholeResult.refusal)) totals.refused++
    totals.read += wholeResult.frames.length
  }
  return totals
}

/** Changes one byte, deletes a range, or repeats a range. */
function mutateBytes(bytes: Buffer, randomBelow: (limit: number) => number): Buffer {
  const startOffset = randomBelow(bytes.length)
  const endOffset = Math.min(bytes.length, startOffset + 1 + randomBelow(20))
  switch (randomBelow(4)) {
    case 0:
      return Buffer.concat([bytes.subarray(0, startOffset), bytes.subarray(endOffset)])
    case 1:
      return Buffer.concat([bytes.subarray(0, endOffset), bytes.subarray(startOffset)])
    default:
      if (startOffset < bytes.length)
        bytes[startOffset] = randomBelow(2) === 0 ? randomBelow(256) : randomBelow(4)
      return bytes
  }
}

/** Decodes all frames in these chunks, and returns the reason if the rest is invalid. */
export function decodeChunks(chunks: readonly Buffer[]): { frames: Frame[]; refusal: string } {
  const reader = new FrameReader(8_192)
  const frames: Frame[] = []
  try {
    for (const chunk of chunks) {
      reader.feed(chunk)
      for (let frame = reader.next(); frame !== undefined; frame = reader.next()) frames.push(frame)
    }
    return { frames, refusal: reader.hasPartialFrame ? 'within a message' : '' }
  } catch (error) {
    if (!(error instanceof ChannelError) || error.code !== 'MALFORMED') throw error
    return { frames, refusal: error.message.replace('the other side sent ', '') }
  }
}
