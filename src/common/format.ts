/** Formats counts, times, durations, percentages and sizes for people. Pure. */

/**
 * Each unit, with the value from which the next one takes over. `short` is its name in a table.
 */
const timeUnits = [
  { name: 's', short: 's', ms: 1_000, limit: 100 },
  { name: 'min', short: 'm', ms: 60_000, limit: 100 },
  { name: 'h', short: 'h', ms: 3_600_000, limit: 48 },
] as const
const dayUnit = { name: 'd', short: 'd', ms: 86_400_000 } as const

/**
 * Formats a duration in the unit that fits: `3.2 ms`, `48 ms`, `2.3 s`, `12 min`.
 *
 * - `short` is one word of whole units, for an age or a table cell: `12s`, `5m`, `3h`, `2d`.
 * - `seconds` never changes its unit, for log lines that scripts match: `0.3 s`, `125.0 s`.
 */
export function formatDuration(ms: number, style?: 'short' | 'seconds'): string {
  if (style === 'seconds') return `${(ms / 1_000).toFixed(1)} s`
  const wholeSecondsMs = Math.max(0, Math.round(ms / 1_000)) * 1_000
  const unit = timeUnits.find((each) => wholeSecondsMs < each.limit * each.ms) ?? dayUnit
  if (style === 'short') return `${Math.floor(wholeSecondsMs / unit.ms)}${unit.short}`
  return ms < 999.5 ? `${formatRounded(ms)} ms` : `${formatRounded(ms / unit.ms)} ${unit.name}`
}

/** Formats a latency percentile, which is null without recent requests. */
export function formatLatency(milliseconds: number | null): string {
  return milliseconds === null ? '-' : formatDuration(milliseconds)
}

/** Formats a timestamp as local time, with the date if it is 12 hours away or more. */
export function formatTimestamp(at: number, now = Date.now()): string {
  const iso = new Date(at - new Date(at).getTimezoneOffset() * 60_000).toISOString()
  const time = iso.slice(11, 19)
  return Math.abs(now - at) < 43_200_000 ? time : `${iso.slice(0, 10)} ${time}`
}

/**
 * Formats a fraction as a whole percentage: `12%`. With `significantDigits`, a small share does not
 * become 0: `0.02%`.
 */
export function formatPercent(fraction: number, significantDigits?: number): string {
  const percent = 100 * fraction
  return significantDigits === undefined
    ? `${Math.round(percent)}%`
    : `${Number(percent.toPrecision(significantDigits))}%`
}

/**
 * Formats a size in megabytes: `1.5 MB`, `2100 MB`. `short` is one word in the unit that fits, for
 * a table cell: `1.5M`, `2.1G`, and `-` for 0, which means that nothing was measured.
 */
export function formatBytes(bytes: number, style?: 'short'): string {
  const toDigits = (value: number) => value.toFixed(value > 0 && value < 10 ? 1 : 0)
  if (style !== 'short') return `${toDigits(bytes / 1e6)} MB`
  if (bytes === 0) return '-'
  const units = ['k', 'M', 'G', 'T']
  let value = bytes / 1_000
  while (value >= 1_000 && units.length > 1) {
    value /= 1_000
    units.shift()
  }
  return `${toDigits(value)}${units[0]}`
}

/** Rounds to a whole number, or below 10 to one decimal: `0.4`, `120`. */
export function formatRounded(value: number): string {
  return `${value < 10 ? Math.round(value * 10) / 10 : Math.round(value)}`
}

/** `1 kid`, `2 kids`. */
export function pluralize(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}
