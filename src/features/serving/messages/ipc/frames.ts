/**
 * Encodes and decodes a channel's frames. docs/reference/messages.md specifies the format for other
 * implementations.
 */

import { viewBytes } from '../../../../common/bytes.js'
import type { Data } from '../../../../protocol/messaging.js'
import { ChannelError } from './errors.js'
import { isArrayOfNumbers, stringifyAnswer, stringifyData } from './json.js'

/** The size of the header that precedes each frame's type and data. */
export const headerLength = 12

/** The frame kinds. The index is the number on the wire. */
const frameKinds = ['message', 'question', 'answer', 'refusal', 'relay'] as const
/**
 * A `message` expects no reply. A `question` gets an `answer` or a `refusal`. A `relay` is a
 * message for the other side to forward.
 */
type FrameKind = (typeof frameKinds)[number]

/** The data encodings, with their numbers on the wire. */
const dataEncodings = { none: 0, json: 1, bytes: 2 } as const

/** A decoded frame. */
export interface Frame {
  readonly kind: FrameKind
  /** Empty for answers and refusals. */
  readonly type: string
  /** Matches an answer to its question; 0 for other kinds. */
  readonly id: number
  readonly data: Data
  /** The length of the whole frame, in bytes. */
  readonly sizeBytes: number
  /** Only for a relay: the frame re-encoded as a plain message, ready to forward. */
  readonly forwardableBytes: Buffer | undefined
}

const validTypePattern = /^[\x20-\x7e]{1,255}$/

/**
 * Encodes a frame. Bytes are copied, because the caller may reuse its buffer before they are sent.
 * @throws TypeError if the data is not serializable, or if the type is not 1 to 255 printable ASCII
 * characters
 */
export function encodeFrame(kind: FrameKind, type: string, id: number, data: Data): Buffer[] {
  const isReply = kind === 'answer' || kind === 'refusal'
  if (typeof type !== 'string')
    throw new TypeError("a message needs a type before its data, as in broadcast('update', data)")
  if (!isReply && !validTypePattern.test(type)) {
    throw new TypeError(
      `a message type must be 1 to 255 printable ASCII characters, not ${JSON.stringify(type)}`,
    )
  }
  const bytes = isArrayOfNumbers(data) ? undefined : viewBytes(data)
  const stringify = kind === 'answer' ? stringifyAnswer : stringifyData
  const json = bytes === undefined && data !== undefined ? stringify(data) : undefined
  const encoding =
    bytes !== undefined
      ? dataEncodings.bytes
      : json === undefined
        ? dataEncodings.none
        : dataEncodings.json
  const text = json ?? ''
  const textLength = Buffer.byteLength(text)
  const head = Buffer.allocUnsafe(headerLength + type.length + textLength)
  head.writeUInt32BE(type.length + (bytes?.length ?? textLength), 0)
  head.writeUInt32BE(id, 4)
  head[8] = frameKinds.indexOf(kind)
  head[9] = encoding
  head[10] = type.length
  head[11] = 0
  head.write(type, headerLength, 'latin1')
  head.write(text, headerLength + type.length)
  if (bytes === undefined || bytes.length === 0) return [head]
  return [head, Buffer.from(bytes)]
}

/** Turns a received relay into one for the next hop, without serializing its data again. */
export function encodeRelay(relay: Frame, type: string): Buffer[] {
  const bytes = relay.forwardableBytes as Buffer
  const data = bytes.subarray(headerLength + relay.type.length)
  const [head] = encodeFrame('relay', type, 0, undefined) as [Buffer]
  head.writeUInt32BE(type.length + data.length, 0)
  head[9] = bytes[9] as number
  return [head, data]
}

/** Decodes frames from the chunks of a stream. Buffers at most one incomplete frame. */
export class FrameReader {
  readonly #maxMessageBytes: number
  #chunk: Buffer = Buffer.alloc(0)
  #offset = 0
  /** An incomplete frame or header. The buffer is allocated at its final length. */
  #partialFrame: Buffer | undefined
  #filledBytes = 0

  /** `maxMessage` limits a frame's type and data together, in bytes. */
  constructor(maxMessageBytes: number) {
    this.#maxMessageBytes = maxMessageBytes
  }

  /** Whether the input so far ends in the middle of a frame. */
  get hasPartialFrame(): boolean {
    return this.#partialFrame !== undefined || this.#offset < this.#chunk.length
  }

  /**
   * Adds the next chunk. It must not be modified afterwards, because binary payloads are not
   * copied.
   */
  feed(chunk: Buffer): void {
    const remainingBytes = this.#chunk.subarray(this.#offset)
    this.#chunk = remainingBytes.length === 0 ? chunk : Buffer.concat([remainingBytes, chunk])
    this.#offset = 0
  }

  /**
   * Returns the next frame, or undefined if it is incomplete.
   * @throws ChannelError if the input is malformed
   */
  next(): Frame | undefined {
    if (this.#partialFrame !== undefined) return this.#fillPartialFrame(this.#partialFrame)
    const availableBytes = this.#chunk.length - this.#offset
    if (availableBytes === 0) return undefined
    const size =
      availableBytes < headerLength ? headerLength : this.#readFrameSize(this.#chunk, this.#offset)
    if (availableBytes < size) {
      this.#filledBytes = 0
      return this.#fillPartialFrame(Buffer.allocUnsafe(size))
    }
    const offset = this.#offset
    this.#offset += size
    return decodeFrame(this.#chunk, offset, size)
  }

  /**
   * Copies new input into the partial frame, so that many small chunks use no more memory than one
   * large one.
   */
  #fillPartialFrame(partial: Buffer): Frame | undefined {
    const copiedBytes = this.#chunk.copy(partial, this.#filledBytes, this.#offset)
    this.#offset += copiedBytes
    this.#filledBytes += copiedBytes
    this.#partialFrame = partial
    if (this.#filledBytes < partial.length) return undefined
    const size = this.#readFrameSize(partial, 0)
    if (size > partial.length) {
      const wholeFrame = Buffer.allocUnsafe(size)
      partial.copy(wholeFrame)
      return this.#fillPartialFrame(wholeFrame)
    }
    this.#partialFrame = undefined
    return decodeFrame(partial, 0, size)
  }

  /** Validates the header at `offset` and returns the size of its frame. */
  #readFrameSize(bytes: Buffer, offset: number): number {
    const length = bytes.readUInt32BE(offset)
    if (length > this.#maxMessageBytes) {
      throw malformedError(
        `a message of ${length} bytes, but the limit is ${this.#maxMessageBytes}`,
      )
    }
    const typeLength = bytes[offset + 10] as number
    if (typeLength > length) throw malformedError('a type that is longer than its message')
    if (bytes[offset + 11] !== 0) throw malformedError('a header that does not end with 0')
    const kind = frameKinds[bytes[offset + 8] as number]
    if (kind === undefined) throw malformedError(`a message of kind ${bytes[offset + 8]}`)
    const isReply = kind === 'answer' || kind === 'refusal'
    if (isReply !== (typeLength === 0)) {
      throw malformedError(`${withIndefiniteArticle(kind)} ${isReply ? 'with' : 'without'} a type`)
    }
    const hasId = bytes.readUInt32BE(offset + 4) !== 0
    if (hasId !== (isReply || kind === 'question')) {
      throw malformedError(`${withIndefiniteArticle(kind)} ${hasId ? 'with' : 'without'} an ID`)
    }
    return headerLength + length
  }
}

/** Decodes the complete frame at `offset`, whose header was already validated. */
function decodeFrame(bytes: Buffer, offset: number, sizeBytes: number): Frame {
  const typeOffset = offset + headerLength
  const dataOffset = typeOffset + (bytes[offset + 10] as number)
  for (let i = typeOffset; i < dataOffset; i++) {
    const byte = bytes[i] as number
    if (byte < 0x20 || byte > 0x7e) throw malformedError('a type that is not printable')
  }
  const kind = frameKinds[bytes[offset + 8] as number] as FrameKind
  return {
    kind,
    type: bytes.toString('latin1', typeOffset, dataOffset),
    id: bytes.readUInt32BE(offset + 4),
    data: decodeData(bytes, dataOffset, offset + sizeBytes, bytes[offset + 9] as number),
    sizeBytes,
    forwardableBytes:
      kind === 'relay'
        ? convertRelayToMessage(bytes.subarray(offset, offset + sizeBytes))
        : undefined,
  }
}

/**
 * Copies the frame, because it may stay queued for other channels and would keep its whole chunk
 * alive.
 */
function convertRelayToMessage(relay: Buffer): Buffer {
  const message = Buffer.from(relay)
  message[8] = frameKinds.indexOf('message')
  return message
}

function decodeData(bytes: Buffer, from: number, to: number, encoding: number): Data {
  if (encoding === dataEncodings.bytes) return bytes.subarray(from, to)
  if (encoding === dataEncodings.json) {
    try {
      return JSON.parse(bytes.toString('utf8', from, to))
    } catch {
      throw malformedError('data that is not JSON')
    }
  }
  if (encoding !== dataEncodings.none) throw malformedError(`data in unknown format ${encoding}`)
  if (to > from) throw malformedError('data without a format')
  return undefined
}

function withIndefiniteArticle(kind: FrameKind): string {
  return kind === 'answer' ? 'an answer' : `a ${kind}`
}

function malformedError(description: string): ChannelError {
  return new ChannelError('MALFORMED', `the other side sent ${description}`)
}
