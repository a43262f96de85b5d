/** Parses and spells durations such as `500ms`, `5s`, `1m30s` and `1h`. */

import { UsageError } from '../common/errors.js'

/** 24 days. A Node.js timer of 2^31 ms (24.8 days) or more would fire immediately. */
export const MAX_DURATION_MS = 24 * 24 * 3_600_000

const msPerUnit = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const
type DurationUnit = keyof typeof msPerUnit

/**
 * A number and its unit, in the spellings of systemd, nginx, gunicorn and plain English. The
 * lookahead keeps `m` from matching the start of `milliseconds`.
 */
const DURATION_PART_PATTERN =
  /(\d+(?:\.\d+)?)\s*(ms|s|m|h|d|msec|sec|min|(?:milli)?seconds?|minutes?|hours?|days?)(?![a-z])/
const DURATION_PATTERN = new RegExp(`^(${DURATION_PART_PATTERN.source}\\s*)+$`, 'i')
const ALL_PARTS_PATTERN = new RegExp(DURATION_PART_PATTERN.source, 'gi')

/** Describes a duration in error messages. */
export const expectedDurationText = 'a duration with a unit, such as 500ms, 5s, 2m or 1h'

/** Parses a duration with units into milliseconds. `label` names the value in error messages. */
export function parseDuration(text: string, label = 'a duration'): number {
  // Limit the length first: a hostile string could make the regular expression slow.
  if (text.length > 64 || !DURATION_PATTERN.test(text)) {
    const shownText = text.length > 64 ? `${text.slice(0, 61)}...` : text
    const hint = /^\d{1,9}$/.test(text) ? `: add a unit, ${text}s or ${text}ms` : ''
    throw new UsageError(
      `${label} must be ${expectedDurationText}, not ${JSON.stringify(shownText)}${hint}`,
    )
  }
  let sum = 0
  for (const [, number, unit = ''] of text.matchAll(ALL_PARTS_PATTERN)) {
    sum += Number(number) * msPerUnit[normalizeUnit(unit.toLowerCase())]
  }
  const ms = Math.round(sum)
  if (ms > MAX_DURATION_MS) {
    throw new UsageError(`${label} must be at most 24 days (576h), not ${JSON.stringify(text)}`)
  }
  return ms
}

function normalizeUnit(word: string): DurationUnit {
  if (word.startsWith('ms') || word.startsWith('milli')) return 'ms'
  return word[0] as DurationUnit
}

/** The inverse of `parseDuration`: the shortest exact spelling, as in an option. */
export function stringifyDuration(ms: number): string {
  for (const unit of ['h', 'm', 's'] as const) {
    if (ms > 0 && ms % msPerUnit[unit] === 0) return `${ms / msPerUnit[unit]}${unit}`
  }
  return `${ms}ms`
}
