/** Serializes the data of messages and the values of the store. */

import { types } from 'node:util'
import { isStackOverflow } from '../../../../common/stack-overflow.js'
import type { Data } from '../../../../protocol/messaging.js'

/** A typed array such as a Float64Array. Its receiver expects the numbers, not their bytes. */
export function isArrayOfNumbers(data: Data): boolean {
  return types.isTypedArray(data) && !types.isUint8Array(data)
}

/** Returns a TypeError that names the cause in place of a stack overflow, or else `error`. */
export function explainDeepNesting(error: unknown): unknown {
  if (!isStackOverflow(error)) return error
  return new TypeError('the value is too deeply nested for JSON', { cause: error })
}

function stringify(data: Data): string | undefined {
  try {
    return JSON.stringify(data)
  } catch (error) {
    throw explainDeepNesting(error)
  }
}

/**
 * Like `JSON.stringify`.
 * @throws TypeError instead of losing the whole value
 */
export function stringifyData(data: Data): string {
  if (data instanceof Error || types.isNativeError(data)) return stringifyError(data)
  const text = stringify(data)
  if (text === undefined) throw new TypeError(`a ${typeof data} cannot be serialized as JSON`)
  // Such as a Map, a Set, Headers or a promise, whose content JSON does not see.
  const isOpaque = text === '{}' && data[Symbol.toStringTag] !== undefined
  if (isOpaque && data.toJSON === undefined && !types.isTypedArray(data))
    throw new TypeError(`an instance of ${data[Symbol.toStringTag]} cannot be serialized as JSON`)
  return text
}

/**
 * Serializes a value of the store.
 * @throws like `stringifyData`, and for bytes, which would come back as an object
 */
export function stringifyValue(value: Data): string {
  if (value === undefined || value instanceof Uint8Array)
    throw new TypeError('a value must be serializable as JSON')
  return stringifyData(value)
}

/**
 * An answerer has done its work, and may return a Set, a function or a timer by accident. Returns
 * undefined if there is nothing to send.
 * @throws TypeError for a BigInt, which is data that the asker expects
 */
export function stringifyAnswer(answer: Data): string | undefined {
  if (answer instanceof Error || types.isNativeError(answer)) return stringifyError(answer)
  try {
    return stringify(answer)
  } catch (error) {
    // V8 gives this error no code.
    if (error instanceof TypeError && error.message.includes('circular structure')) return undefined
    throw error
  }
}

/** Errors are sent from `catch` blocks, so a field such as a socket is left out, not refused. */
function stringifyError(error: Error): string {
  const text = tryStringify(error)
  if (text !== undefined) return text
  const fields = Object.entries(error).filter(([, value]) => tryStringify(value) !== undefined)
  return JSON.stringify(Object.fromEntries(fields))
}

function tryStringify(value: unknown): string | undefined {
  try {
    return JSON.stringify(value)
  } catch {
    return undefined
  }
}
