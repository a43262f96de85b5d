/** Axis scales, tick selection and number formatting for all plots. */

import { formatDuration } from '../../../../common/format.js'

/** Formats an axis value, with its unit if it has one. */
type AxisFormatter = (value: number) => string

/** Maps the values of an axis to pixels. */
export interface Scale {
  /** Converts a value to a pixel position, clamped to the ends of the axis. */
  toPixel(value: number): number
  readonly ticks: readonly Tick[]
  readonly isLogarithmic?: boolean
}

interface Tick {
  readonly value: number
  /** Empty for an unlabeled tick. */
  readonly label: string
}

type PixelRange = readonly [from: number, to: number]

/** An axis from zero to a round number above the largest value. */
export function linearScale(
  values: readonly number[],
  [from, to]: PixelRange,
  format: AxisFormatter = formatNumber,
): Scale {
  const max = Math.max(0, ...values.filter(Number.isFinite))
  const step = roundTickStep(max === 0 ? 1 : max)
  const end = Math.max(1, Math.ceil(max / step)) * step
  const ticks: Tick[] = []
  for (let i = 0; i * step <= end * 1.000001; i++) {
    ticks.push({ value: i * step, label: format(i * step) })
  }
  return { ticks, toPixel: (value) => from + ((to - from) * clamp(value, 0, end)) / end }
}

/** A step that gives three to six ticks: 1, 2 or 5 times a power of ten. */
function roundTickStep(max: number): number {
  const roughStep = max / 5
  const power = 10 ** Math.floor(Math.log10(roughStep))
  const multiplier =
    [1, 2, 5, 10].find((multiplier) => multiplier * power >= roughStep * 0.999) ?? 10
  return multiplier * power
}

/**
 * A logarithmic axis that ends at round numbers. Zero and negative values map to its lower end.
 * `tickValues` overrides the automatic ticks.
 */
export function logScale(
  values: readonly number[],
  [from, to]: PixelRange,
  format: AxisFormatter,
  tickValues?: readonly number[],
): Scale {
  const positiveValues = values.filter((value) => Number.isFinite(value) && value > 0)
  // Use a loop, because there may be too many values to spread into Math.min.
  let min = Number.POSITIVE_INFINITY
  let max = 0
  for (const value of positiveValues) {
    min = Math.min(min, value)
    max = Math.max(max, value)
  }
  if (positiveValues.length === 0) [min, max] = [1, 10]
  let [low, high] = tickValues === undefined ? [roundDown(min), roundUp(max)] : [min, max]
  if (low === high) [low, high] = [low / 2, high * 2]
  const [bottom, top] = [Math.log(low), Math.log(high)]
  return {
    isLogarithmic: true,
    ticks: tickValues?.length
      ? tickValues
          .filter((value) => isWithin(value, low, high))
          .map((value) => ({ value, label: format(value) }))
      : logTicks(low, high, format),
    toPixel: (value) => {
      const logValue = value > 0 ? clamp(Math.log(value), bottom, top) : bottom
      return from + ((to - from) * (logValue - bottom)) / (top - bottom)
    },
  }
}

/** The round multipliers within one decade. */
const roundNumbers = [1, 1.5, 2, 3, 5, 7, 10]

/**
 * The ticks of a logarithmic axis: all round numbers for a single decade, 1, 2 and 5 for a few
 * decades, and only powers of ten for more. On a long axis only some ticks are labeled.
 */
function logTicks(low: number, high: number, format: AxisFormatter): Tick[] {
  const [first, last] = [Math.floor(Math.log10(low) + 1e-9), Math.ceil(Math.log10(high) - 1e-9)]
  const decades = Math.log10(high / low)
  const labelEvery = Math.ceil((last - first) / 7)
  const multipliers = decades > 7 ? [1] : decades > 1.01 ? [1, 2, 5] : roundNumbers.slice(0, -1)
  const ticks: Tick[] = []
  for (let power = first; power <= last; power++) {
    for (const multiplier of multipliers) {
      const value = multiplier * 10 ** power
      if (!isWithin(value, low, high)) continue
      // 1.5 is the closest to its neighbor, and their labels would touch on a whole decade.
      const maxDecades = multiplier === 1.5 ? 0.8 : 2.5
      const isLabelled =
        multiplier === 1 ? (power - first) % labelEvery === 0 : decades <= maxDecades
      ticks.push({ value, label: isLabelled ? format(value) : '' })
    }
  }
  return ticks
}

function roundDown(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value))
  const multiplier =
    [...roundNumbers].reverse().find((multiplier) => multiplier * power <= value * 1.000001) ?? 1
  return multiplier * power
}

function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value))
  const multiplier = roundNumbers.find((multiplier) => multiplier * power >= value * 0.999999) ?? 10
  return multiplier * power
}

function isWithin(value: number, low: number, high: number): boolean {
  return value >= low * 0.999 && value <= high * 1.001
}

function clamp(value: number, low: number, high: number): number {
  return Math.min(high, Math.max(low, value))
}

/**
 * Formats a number with up to three significant digits, but never rounds its integer part: 0.012,
 * 1.23, 12.3, 1234.
 */
export function formatNumber(value: number): string {
  if (value === 0) return '0'
  const size = Math.abs(value)
  if (size >= 1e6 || size < 1e-4)
    return value.toExponential(1).replace('.0e', 'e').replace('e+', 'e')
  if (size >= 99.95) return value.toFixed(0)
  if (size >= 9.995) return trimTrailingZeros(value.toFixed(1))
  return trimTrailingZeros(value.toPrecision(size >= 1 ? 3 : 2))
}

function trimTrailingZeros(text: string): string {
  return text.includes('.') ? text.replace(/\.?0+$/, '') : text
}

/** Extends `formatDuration` below a millisecond, where most figures of the lab are: 150 us. */
export function formatMicroseconds(us: number): string {
  return us < 999.5 ? `${formatNumber(us)} \u00b5s` : formatDuration(us / 1_000)
}
