/** Serializes the data of messages and the values of the store. */

import { types } from 'node:util'
import type { Data } from '../../../../protocol/messaging.js'

/** A typed array such as a Float64Array. Its receiver expects the numbers, not their bytes. */
export function isArrayOfNumbers(data: Data): boolean {
  return types.isTypedArray(data) && !types.isUint8Array(data)
}

/** Like `JSON.stringify`. @throws TypeError instead of losing the whole value */
export function stringifyData(data: Data): string {
  const text = JSON.stringify(data) as string | undefined
  if (text === undefined) throw new TypeError(`a ${typeof data} cannot be serialized as JSON`)
  // Such as a Map, a Set, Headers or a promise, whose content JSON does not see.
  const isOpaque = text === '{}' && data[Symbol.toStringTag] !== undefined
  if (isOpaque && data.toJSON === undefined && !types.isTypedArray(data))
    throw new TypeError(`an instance of ${data[Symbol.toStringTag]} cannot be serialized as JSON`)
  return text
}
