/** The words of a protocol line: reads and writes numbers and free text; used for both directions. */

import { InternalError } from '../errors.js'
import { MAX_LINE } from './limits.js'

const SPACE = 32
const ZERO = 48
/** The digits of MAX_SEQ. A longer number would lose precision before it could be compared. */
const MAX_DIGITS = 16
const PRINTABLE = /^[\x21-\x7e][\x20-\x7e]*$/
const UNPRINTABLE = /[^\x20-\x7e]/gu

/**
 * Where the last number ended: before the end of the line if more follows. A second result of `number`, without making an object for
 * it.
 */
export let end = 0

/**
 * Reads a decimal number of `line` from `at` to the next space or the end. Returns -1 if it is not written in the one right
 * way. A loop, because the most frequent lines take 56 ns to parse this way and 93 ns with one regex (Node 20).
 */
export function number(line: string, at: number, max: number): number {
  let value = 0
  let i = at
  for (; i < line.length; i++) {
    const code = line.charCodeAt(i)
    if (code === SPACE) break
    const digit = code - ZERO
    if (digit < 0 || digit > 9) return -1
    value = value * 10 + digit
  }
  end = i
  const digits = i - at
  const leadingZero = digits > 1 && line.charCodeAt(at) === ZERO
  return digits === 0 || digits > MAX_DIGITS || leadingZero || value > max ? -1 : value
}

/** The text of a line from `at`; undefined if it is empty, unprintable or begins with a space. */
export function text(line: string, at: number): string | undefined {
  const rest = line.slice(at)
  return PRINTABLE.test(rest) ? rest : undefined
}

/** Makes any line safe and short for the log: quoted, cut, and with unprintable characters escaped. */
export function quoteLine(line: string): string {
  const cut = line.length < MAX_LINE ? line : `${line.slice(0, MAX_LINE - 4)}...`
  const safe = cut.replace(/[^\x20-\x7e]|["\\]/g, (char) => {
    if (char === '"' || char === '\\') return `\\${char}`
    const code = char.charCodeAt(0)
    return code < 256
      ? `\\x${code.toString(16).padStart(2, '0')}`
      : `\\u${code.toString(16).padStart(4, '0')}`
  })
  return `"${safe}"`
}

/** Checks our own numbers too, because the parent would kill a healthy kid for a wrong one. */
export function check(value: number, least: number, most: number): number {
  if (Number.isInteger(value) && value >= least && value <= most) return value
  throw new InternalError(`${value} in a protocol line is outside the range ${least} to ${most}`)
}

/** Makes free text fit `room` bytes of a line: printable, not empty, cut. */
export function fit(free: string, room: number): string {
  const printable = free.trimStart().slice(0, room).replace(UNPRINTABLE, '?')
  return printable === '' ? '-' : printable
}
