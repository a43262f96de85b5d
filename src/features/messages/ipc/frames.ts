/**
 * Encodes and decodes a channel's frames. docs/messages.md specifies the format for other
 * implementations.
 */

import { ChannelError } from './errors.js'

/** The size of the header that precedes each frame's type and data. */
export const headerLength = 12

/** The frame kinds. The index is the number on the wire. */
const kinds = ['message', 'question', 'answer', 'refusal', 'relay'] as const
/**
 * A `message` expects no reply. A `question` gets an `answer` or a `refusal`. A `relay` is a
 * message for the other side to forward.
 */
export type Kind = (typeof kinds)[number]

/** The data encodings, with their numbers on the wire. */
const forms = { none: 0, json: 1, bytes: 2 } as const

/** A message's payload: any JSON value, or bytes. Bytes arrive as a Buffer. */
// biome-ignore lint/suspicious/noExplicitAny: only the program that listens for a message knows what it carries
export type Data = any

/** A decoded frame. */
export interface Frame {
  readonly kind: Kind
  /** Empty for answers and refusals. */
  readonly type: string
  /** Matches an answer to its question; 0 for other kinds. */
  readonly id: number
  readonly data: Data
  /** The length of the whole frame, in bytes. */
  readonly size: number
  /** Only for a relay: the frame re-encoded as a plain message, ready to forward. */
  readonly forwarded: Buffer | undefined
}

const printable = /^[\x20-\x7e]{1,255}$/

/**
 * Encodes a frame. Bytes are not copied, so they must not be modified before they are sent.
 * @throws TypeError if the data is not serializable, or if the type is not 1 to 255 printable ASCII
 * characters
 */
export function encodeFrame(kind: Kind, type: string, id: number, data: Data): Buffer[] {
  const isReply = kind === 'answer' || kind === 'refusal'
  if (!isReply && !printable.test(type)) {
    throw new TypeError(
      `a message type must be 1 to 255 printable ASCII characters, not ${JSON.stringify(type)}`,
    )
  }
  const bytes = data instanceof Uint8Array ? data : undefined
  const form = bytes !== undefined ? forms.bytes : data === undefined ? forms.none : forms.json
  const text = form === forms.json ? (JSON.stringify(data) as string | undefined) : ''
  if (text === undefined) throw new TypeError(`a ${typeof data} cannot be serialized as JSON`)
  const textLength = Buffer.byteLength(text)
  const head = Buffer.allocUnsafe(headerLength + type.length + textLength)
  head.writeUInt32BE(type.length + (bytes?.length ?? textLength), 0)
  head.writeUInt32BE(id, 4)
  head[8] = kinds.indexOf(kind)
  head[9] = form
  head[10] = type.length
  head[11] = 0
  head.write(type, headerLength, 'latin1')
  head.write(text, headerLength + type.length)
  if (bytes === undefined || bytes.length === 0) return [head]
  return [head, Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)]
}

/** Decodes frames from the chunks of a stream. Buffers at most one incomplete frame. */
export class FrameReader {
  readonly #maxMessage: number
  #chunk: Buffer = Buffer.alloc(0)
  #at = 0
  /** An incomplete frame or header. The buffer is allocated at its final length. */
  #half: Buffer | undefined
  #filled = 0

  /** `maxMessage` limits a frame's type and data together, in bytes. */
  constructor(maxMessage: number) {
    this.#maxMessage = maxMessage
  }

  /** Whether the input so far ends in the middle of a frame. */
  get isWithin(): boolean {
    return this.#half !== undefined || this.#at < this.#chunk.length
  }

  /**
   * Adds the next chunk. It must not be modified afterwards, because binary payloads are not
   * copied.
   */
  feed(chunk: Buffer): void {
    const rest = this.#chunk.subarray(this.#at)
    this.#chunk = rest.length === 0 ? chunk : Buffer.concat([rest, chunk])
    this.#at = 0
  }

  /**
   * Returns the next frame, or undefined if it is incomplete. @throws ChannelError if the input is
   * malformed
   */
  next(): Frame | undefined {
    if (this.#half !== undefined) return this.#complete(this.#half)
    const left = this.#chunk.length - this.#at
    if (left === 0) return undefined
    const size = left < headerLength ? headerLength : this.#sizeAt(this.#chunk, this.#at)
    if (left < size) {
      this.#filled = 0
      return this.#complete(Buffer.allocUnsafe(size))
    }
    const at = this.#at
    this.#at += size
    return frameIn(this.#chunk, at, size)
  }

  /**
   * Copies new input into the partial frame, so that many small chunks use no more memory than one
   * large one.
   */
  #complete(half: Buffer): Frame | undefined {
    const taken = this.#chunk.copy(half, this.#filled, this.#at)
    this.#at += taken
    this.#filled += taken
    this.#half = half
    if (this.#filled < half.length) return undefined
    const size = this.#sizeAt(half, 0)
    if (size > half.length) {
      const whole = Buffer.allocUnsafe(size)
      half.copy(whole)
      return this.#complete(whole)
    }
    this.#half = undefined
    return frameIn(half, 0, size)
  }

  /** Validates the header at `offset` and returns the size of its frame. */
  #sizeAt(bytes: Buffer, at: number): number {
    const length = bytes.readUInt32BE(at)
    if (length > this.#maxMessage) {
      throw broken(`a message of ${length} bytes, but the limit is ${this.#maxMessage}`)
    }
    const typeLength = bytes[at + 10] as number
    if (typeLength > length) throw broken('a type that is longer than its message')
    if (bytes[at + 11] !== 0) throw broken('a header that does not end with 0')
    const kind = kinds[bytes[at + 8] as number]
    if (kind === undefined) throw broken(`a message of kind ${bytes[at + 8]}`)
    const isReply = kind === 'answer' || kind === 'refusal'
    if (isReply !== (typeLength === 0)) {
      throw broken(`${withArticle(kind)} ${isReply ? 'with' : 'without'} a type`)
    }
    const hasId = bytes.readUInt32BE(at + 4) !== 0
    if (hasId !== (isReply || kind === 'question')) {
      throw broken(`${withArticle(kind)} ${hasId ? 'with' : 'without'} an ID`)
    }
    return headerLength + length
  }
}

/** Decodes the complete frame at `offset`, whose header was already validated. */
function frameIn(bytes: Buffer, at: number, size: number): Frame {
  const typeAt = at + headerLength
  const dataAt = typeAt + (bytes[at + 10] as number)
  for (let i = typeAt; i < dataAt; i++) {
    const byte = bytes[i] as number
    if (byte < 0x20 || byte > 0x7e) throw broken('a type that is not printable')
  }
  const kind = kinds[bytes[at + 8] as number] as Kind
  return {
    kind,
    type: bytes.toString('latin1', typeAt, dataAt),
    id: bytes.readUInt32BE(at + 4),
    data: dataIn(bytes, dataAt, at + size, bytes[at + 9] as number),
    size,
    forwarded: kind === 'relay' ? asMessage(bytes.subarray(at, at + size)) : undefined,
  }
}

/**
 * Copies the frame, because it may stay queued for other channels and would keep its whole chunk
 * alive.
 */
function asMessage(relay: Buffer): Buffer {
  const message = Buffer.from(relay)
  message[8] = kinds.indexOf('message')
  return message
}

function dataIn(bytes: Buffer, from: number, to: number, form: number): Data {
  if (form === forms.bytes) return bytes.subarray(from, to)
  if (form === forms.json) {
    try {
      return JSON.parse(bytes.toString('utf8', from, to))
    } catch {
      throw broken('data that is not JSON')
    }
  }
  if (form !== forms.none) throw broken(`data in unknown format ${form}`)
  if (to > from) throw broken('data without a format')
  return undefined
}

function withArticle(kind: Kind): string {
  return kind === 'answer' ? 'an answer' : `a ${kind}`
}

function broken(what: string): ChannelError {
  return new ChannelError('MALFORMED', `the other side sent ${what}`)
}
