// The bytes that both sides send, and the checksums of what they receive.

import { createCipheriv } from 'node:crypto'
import { crc32 } from 'node:zlib'

const maxOffset = 65_536
let noise = Buffer.alloc(0)

/** Pseudo-random bytes for a seed. All payloads share one buffer, so they cost no memory. */
export function payload(seed, size) {
  if (noise.length < size + maxOffset) {
    const key = Buffer.alloc(16)
    noise = createCipheriv('aes-128-ctr', key, key).update(Buffer.alloc(size * 1.25 + maxOffset))
  }
  return noise.subarray(seed % maxOffset, (seed % maxOffset) + size)
}

/** Splits `data` into pieces of at most `size` bytes. */
export function* split(data, size) {
  for (let at = 0; at < data.length; at += size) yield data.subarray(at, at + size)
}

/** The length and checksum of the chunks so far. */
export class Tally {
  bytes = 0
  checksum = 0

  add(chunk) {
    this.bytes += chunk.length
    if (chunk.length > 0) this.checksum = crc32(chunk, this.checksum)
    return this
  }
}
