/** Reads and writes the fields of a protocol line (numbers and free text), for both directions. */

import { InternalError } from '../common/errors.js'
import { MAX_LINE_BYTES } from './limits.js'

const SPACE_CODE = 32
const ZERO_CODE = 48
/** The number of digits in MAX_SEQ. A longer number would lose precision before the range check. */
const MAX_DIGITS = 16
const PRINTABLE_PATTERN = /^[\x21-\x7e][\x20-\x7e]*$/
const UNPRINTABLE_PATTERN = /[^\x20-\x7e]/gu

/**
 * The offset at which the last number ended. This is a second result of `readNumber`, which avoids
 * allocating an object.
 */
export let lastFieldEndOffset = 0

/**
 * Reads a decimal number from offset `at` to the next space or the end of the line. Returns -1
 * unless it is in canonical form and at most `max`. A loop parses the most frequent lines in 56 ns,
 * and a regex in 93 ns (Node 20).
 */
export function readNumber(line: string, at: number, max: number): number {
  let value = 0
  let i = at
  for (; i < line.length; i++) {
    const code = line.charCodeAt(i)
    if (code === SPACE_CODE) break
    const digit = code - ZERO_CODE
    if (digit < 0 || digit > 9) return -1
    value = value * 10 + digit
  }
  lastFieldEndOffset = i
  const digits = i - at
  const leadingZero = digits > 1 && line.charCodeAt(at) === ZERO_CODE
  return digits === 0 || digits > MAX_DIGITS || leadingZero || value > max ? -1 : value
}

/**
 * Reads the rest of a line from `at`; undefined if it is empty, unprintable or starts with a space.
 */
export function readText(line: string, at: number): string | undefined {
  const rest = line.slice(at)
  return PRINTABLE_PATTERN.test(rest) ? rest : undefined
}

/** Makes any line safe for the log: truncated, quoted, and with unprintable characters escaped. */
export function quoteLine(line: string): string {
  const truncatedLine =
    line.length < MAX_LINE_BYTES ? line : `${line.slice(0, MAX_LINE_BYTES - 4)}...`
  const escapedLine = truncatedLine.replace(/[^\x20-\x7e]|["\\]/g, (char) => {
    if (char === '"' || char === '\\') return `\\${char}`
    const code = char.charCodeAt(0)
    return code < 256
      ? `\\x${code.toString(16).padStart(2, '0')}`
      : `\\u${code.toString(16).padStart(4, '0')}`
  })
  return `"${escapedLine}"`
}

/** Validates an outgoing number, because the parent would kill a healthy kid for an invalid one. */
export function checkRange(value: number, min: number, max: number): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value
  throw new InternalError(`${value} in a protocol line is outside the range ${min} to ${max}`)
}

/** Makes free text valid for a line: printable, not empty, and at most `maxBytes` long. */
export function truncateToFit(freeText: string, maxBytes: number): string {
  const printable = freeText.trimStart().slice(0, maxBytes).replace(UNPRINTABLE_PATTERN, '?')
  return printable === '' ? '-' : printable
}
