/** The forms in which users hand over binary data. */

import { types } from 'node:util'

/** A Buffer, another typed array, a DataView or an ArrayBuffer. */
export type Bytes = ArrayBufferView | ArrayBufferLike

/** A Buffer that shares the memory of `data`, or undefined if that is not binary data. */
export function viewBytes(data: unknown): Buffer | undefined {
  if (typeof data !== 'object') return undefined
  if (Buffer.isBuffer(data)) return data
  if (ArrayBuffer.isView(data)) return Buffer.from(data.buffer, data.byteOffset, data.byteLength)
  return types.isAnyArrayBuffer(data) ? Buffer.from(data) : undefined
}

/**
 * Like `viewBytes`, but also encodes a string as UTF-8.
 * @throws TypeError for anything else
 */
export function toBytes(data: Bytes | string): Buffer {
  const bytes = typeof data === 'string' ? Buffer.from(data) : viewBytes(data)
  if (bytes === undefined) throw new TypeError('the data to write must be a string or bytes')
  return bytes
}
