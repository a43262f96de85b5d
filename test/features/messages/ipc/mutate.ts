/**
 * A fuzzer that mutates frames and decodes them. The tests run a few thousand streams, and `npm run
 * faults` more.
 */

import { isDeepStrictEqual } from 'node:util'
import { ChannelError } from '../../../../src/features/messages/ipc/errors.js'
import {
  encodeFrame,
  type Frame,
  FrameReader,
} from '../../../../src/features/messages/ipc/frames.js'
import { randomFrom } from '../../../../src/tools/herd/statistics/random.js'

const good = Buffer.concat([
  ...encodeFrame('question', 'sum', 1, { numbers: [1, 2, 3], deep: [[['x']]] }),
  ...encodeFrame('message', 'a picture', 0, Buffer.from('some bytes\0\xff')),
  ...encodeFrame('answer', '', 7, 'long ago'),
  ...encodeFrame('refusal', '', 8, 'no'),
  ...encodeFrame('relay', 'news', 0, undefined),
])

/** The totals over all mutated streams. */
export interface Mutated {
  /** Streams that were rejected. */
  refused: number
  /** Frames that were decoded. */
  read: number
}

/**
 * Fuzzes `count` streams. @throws Error if splitting a stream changes the result, or it fails with
 * an unexpected error
 */
export function mutate(seed: number, count: number): Mutated {
  const random = randomFrom(seed)
  const below = (limit: number) => Math.floor(random() * limit)
  const all: Mutated = { refused: 0, read: 0 }
  for (let i = 0; i < count; i++) {
    let bytes: Buffer = Buffer.from(good)
    for (let changes = 1 + below(3); changes > 0; changes--) bytes = change(bytes, below)
    const cut = below(bytes.length + 1)
    const whole = read([bytes])
    const pieces = read([bytes.subarray(0, cut), bytes.subarray(cut)])
    if (!isDeepStrictEqual(whole, pieces)) {
      throw new Error(`seed ${seed}, stream ${i}: cut at ${cut} it reads otherwise`)
    }
    if (!['', 'within a message'].includes(whole.refusal)) all.refused++
    all.read += whole.frames.length
  }
  return all
}

/** Changes one byte, deletes a range, or repeats a range. */
function change(bytes: Buffer, below: (limit: number) => number): Buffer {
  const at = below(bytes.length)
  const to = Math.min(bytes.length, at + 1 + below(20))
  switch (below(4)) {
    case 0:
      return Buffer.concat([bytes.subarray(0, at), bytes.subarray(to)])
    case 1:
      return Buffer.concat([bytes.subarray(0, to), bytes.subarray(at)])
    default:
      if (at < bytes.length) bytes[at] = below(2) === 0 ? below(256) : below(4)
      return bytes
  }
}

/** Decodes all frames in these chunks, and returns the reason if the rest is invalid. */
export function read(chunks: readonly Buffer[]): { frames: Frame[]; refusal: string } {
  const reader = new FrameReader(8_192)
  const frames: Frame[] = []
  try {
    for (const chunk of chunks) {
      reader.feed(chunk)
      for (let frame = reader.next(); frame !== undefined; frame = reader.next()) frames.push(frame)
    }
    return { frames, refusal: reader.isWithin ? 'within a message' : '' }
  } catch (error) {
    if (!(error instanceof ChannelError) || error.code !== 'MALFORMED') throw error
    return { frames, refusal: error.message.replace('the other side sent ', '') }
  }
}
