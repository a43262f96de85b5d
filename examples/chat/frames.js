// Just enough WebSocket framing (RFC 6455) for a chat: short text messages, ping and close.
// See handler.js for how to start the server.

/** The maximum message size in bytes. A larger message closes the connection with code 1009. */
const longest = 4096

const opcodes = { text: 1, close: 8, ping: 9, pong: 10 }

/**
 * @param {number} opcode
 * @param {Buffer} data
 */
function encode(opcode, data) {
  const head =
    data.length < 126
      ? [0x80 | opcode, data.length]
      : [0x80 | opcode, 126, data.length >> 8, data.length & 0xff]
  return Buffer.concat([Buffer.from(head), data])
}

/** Encodes the frames that the server sends. */
export const frame = {
  /** @param {string} text */
  text: (text) => encode(opcodes.text, Buffer.from(text)),
  /** @param {Buffer} data */
  pong: (data) => encode(opcodes.pong, data),
  /** @type {(code: number, reason: string) => Buffer} */
  close: (code, reason) =>
    encode(
      opcodes.close,
      Buffer.concat([Buffer.from([code >> 8, code & 0xff]), Buffer.from(reason)]),
    ),
}

/** Parses a client's bytes into frames, and calls the `text`, `ping` and (once) `end` callbacks. */
export class Frames {
  #callbacks
  #held = Buffer.alloc(0)
  #over = false

  /**
   * @param {object} callbacks
   * @param {(text: string) => void} callbacks.text
   * @param {(data: Buffer) => void} callbacks.ping
   * @param {(code: number, reason: string) => void} callbacks.end
   */
  constructor(callbacks) {
    this.#callbacks = callbacks
  }

  /** @param {Buffer} bytes */
  take(bytes) {
    if (this.#over) return
    this.#held = Buffer.concat([this.#held, bytes])
    while (!this.#over && this.#takeOne());
  }

  #takeOne() {
    const held = this.#held
    if (held.length < 2) return false
    const [first, second] = held
    const short = second & 0x7f
    const at = short === 126 ? 4 : 2
    if (held.length < at) return false
    const length = short === 126 ? held.readUInt16BE(2) : short
    // Clients must mask every frame. Fragmented messages are not supported.
    if ((first & 0x80) === 0 || (second & 0x80) === 0) return this.#end(1002, 'bad frame')
    if (short === 127 || length > longest) return this.#end(1009, 'too long')
    if (held.length < at + 4 + length) return false
    const mask = held.subarray(at, at + 4)
    const data = Buffer.from(held.subarray(at + 4, at + 4 + length))
    for (let i = 0; i < length; i++) data[i] ^= mask[i % 4]
    this.#held = held.subarray(at + 4 + length)
    const opcode = first & 0x0f
    if (opcode === opcodes.text) this.#callbacks.text(String(data))
    else if (opcode === opcodes.ping) this.#callbacks.ping(data)
    else if (opcode === opcodes.close) return this.#end(1000, 'bye')
    else if (opcode !== opcodes.pong) return this.#end(1003, 'texts only')
    return true
  }

  /**
   * @param {number} code
   * @param {string} reason
   */
  #end(code, reason) {
    this.#over = true
    this.#callbacks.end(code, reason)
    return false
  }
}
