/** Parses a line of untrusted JSON into an object that is safe to copy, convert and print. */

import { randomUUID } from 'node:crypto'

export type JsonObject = Record<string, unknown>

/** Recursive code, such as JSON.stringify, overflows the stack at a few thousand levels. */
const maxJsonDepth = 100

/** The first alternative skips strings, so that digits inside them do not match. */
const stringOrLongIntegerPattern = /"[^"\\]*(?:\\.[^"\\]*)*"|(?<=[:,[\s])(-?\d{16,40})(?![\d.eE])/g
/** Marks such an integer while it is a string. Node.js 20 gives a reviver no source text. */
let integerMarker: string | undefined

/**
 * Returns undefined for anything but an object that is at most 100 levels deep. Never throws.
 * Integers beyond 2^53, such as 64-bit IDs, become bigints, because a number would round them.
 * `mapText` converts each key and each string.
 */
export function parseJsonObject(
  text: string,
  mapText?: (text: string) => string,
): JsonObject | undefined {
  // A failed JSON.parse is slow, and `console.log({ a: 1 })` begins with a brace too.
  if (!/^\{\s*"/.test(text)) return undefined
  try {
    const parsed: unknown = JSON.parse(text)
    if (mapText === undefined && !needsConversion(parsed, 0)) return parsed as JsonObject
    // Only now, because the pattern takes linear time only on valid JSON.
    const markedText = /[:,[\s]-?\d{16}/.test(text) ? markLongIntegers(text) : text
    return convertValue(
      markedText === text ? parsed : JSON.parse(markedText),
      mapText ?? ((each) => each),
      0,
    ) as JsonObject
  } catch {
    return undefined
  }
}

/**
 * Like JSON.stringify, but writes a bigint as a number.
 * @throws TypeError for a cycle
 */
export function stringifyWithBigints(value: unknown): string {
  integerMarker ??= randomUUID()
  const markBigint = (_: string, each: unknown) =>
    typeof each === 'bigint' ? `${integerMarker}${each}` : each
  return JSON.stringify(value, markBigint).replace(
    new RegExp(`"${integerMarker}(-?\\d+)"`, 'g'),
    '$1',
  )
}

/** Whether the value is too deep, or has a number that JSON.parse may have rounded. */
function needsConversion(value: unknown, depth: number): boolean {
  if (typeof value === 'number') return Math.abs(value) > Number.MAX_SAFE_INTEGER
  if (typeof value !== 'object' || value === null) return false
  if (depth === maxJsonDepth) return true
  if (Array.isArray(value)) return value.some((item) => needsConversion(item, depth + 1))
  // Object.values would add 1 us to a line of pino-http.
  for (const key in value) if (needsConversion((value as JsonObject)[key], depth + 1)) return true
  return false
}

function markLongIntegers(text: string): string {
  integerMarker ??= randomUUID()
  return text.replace(stringOrLongIntegerPattern, (match, digits?: string) =>
    digits === undefined || Number.isSafeInteger(+digits) ? match : `"${integerMarker}${digits}"`,
  )
}

/** @throws RangeError if the value is too deep */
function convertValue(value: unknown, mapText: (text: string) => string, depth: number): unknown {
  if (typeof value === 'string') {
    if (integerMarker === undefined || !value.startsWith(integerMarker)) return mapText(value)
    return BigInt(value.slice(integerMarker.length))
  }
  if (typeof value !== 'object' || value === null) return value
  if (depth === maxJsonDepth) throw new RangeError('too deep')
  if (Array.isArray(value)) return value.map((item) => convertValue(item, mapText, depth + 1))
  const object = value as JsonObject
  const keys = Object.keys(object)
  // In place, because a copy is slower. JSON.parse has made `__proto__` an ordinary key.
  for (const key of keys) object[key] = convertValue(object[key], mapText, depth + 1)
  if (keys.every((key) => mapText(key) === key)) return object
  return Object.fromEntries(keys.map((key) => [mapText(key), object[key]]))
}
