/** Serializes the data of messages and the values of the store. */

import type { Data } from '../../../../protocol/messaging.js'

/** Like `JSON.stringify`. @throws TypeError instead of losing the whole value */
export function stringifyData(data: Data): string {
  const text = JSON.stringify(data) as string | undefined
  if (text === undefined) throw new TypeError(`a ${typeof data} cannot be serialized as JSON`)
  // Such as a Map, a Set, Headers or a promise, whose content JSON does not see.
  if (text === '{}' && data[Symbol.toStringTag] !== undefined && data.toJSON === undefined)
    throw new TypeError(`an instance of ${data[Symbol.toStringTag]} cannot be serialized as JSON`)
  return text
}
