/**
 * Formats the page's figures. They are coarser than the CLI's, because they change every second.
 */

type Quantity = [value: string | number, unit: string]

export const minuteMs = 60_000

export const recentMs = 10 * minuteMs

export const hourMs = 60 * minuteMs

export const formatNumber = (number: number) =>
  (number < 10 ? Math.round(number * 10) / 10 : Math.round(number)).toLocaleString('en')

export const pluralize = (number: number, what: string) =>
  `${formatNumber(number)} ${what}${number === 1 ? '' : 's'}`

/** Uses two significant digits, so that 0.02 % does not show as 0. */
export const formatPercent = (part: number) => String(Number((part * 100).toPrecision(2)))

export const formatTime = (time: number) => new Date(time).toLocaleTimeString('en-GB')

/** Includes the date if the time is more than 12 hours ago. */
export const formatDateTime = (time: number, now: number) =>
  now - time < 43_200_000
    ? formatTime(time)
    : new Date(time)
        .toLocaleString('en-GB', {
          day: 'numeric',
          month: 'short',
          hour: '2-digit',
          minute: '2-digit',
        })
        .replace(',', '')

export const sizeParts = (bytes: number): Quantity =>
  bytes < 1e9 ? [Math.round(bytes / 1e6), 'MB'] : [(bytes / 1e9).toFixed(1), 'GB']

export const durationParts = (ms: number): Quantity =>
  ms >= 1000 ? [(ms / 1000).toFixed(ms < 10_000 ? 1 : 0), 's'] : [formatNumber(ms), 'ms']

/** Uses a single unit, so that a long duration does not change every second. */
export function formatAge(milliseconds: number): string {
  const seconds = Math.max(0, Math.round(milliseconds / 1000))
  if (seconds < 100) return `${seconds} s`
  if (seconds < 6000) return `${Math.floor(seconds / 60)} min`
  if (seconds < 172_800) return `${Math.floor(seconds / 3600)} h`
  return `${Math.floor(seconds / 86_400)} days`
}

export const failureCause = (reason: string) => reason.replace(/^reload failed: /, '')

export const sum = (numbers: readonly number[]) => numbers.reduce((all, each) => all + each, 0)
