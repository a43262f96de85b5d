/** Parses and formats memory sizes such as `300MB` and `1GiB`. */

import { UsageError } from '../common/errors.js'

/** 1 PB: more than any machine has, and exactly representable as a double. */
export const MAX_SIZE_BYTES = 1_000_000_000_000_000

/** Single-letter units are binary (`M` is 1024 KiB), as in systemd, Docker, PHP and pm2. */
const bytesPerUnit: Readonly<Record<string, number>> = {
  B: 1,
  KB: 1e3,
  MB: 1e6,
  GB: 1e9,
  TB: 1e12,
  KIB: 2 ** 10,
  MIB: 2 ** 20,
  GIB: 2 ** 30,
  TIB: 2 ** 40,
  K: 2 ** 10,
  M: 2 ** 20,
  G: 2 ** 30,
  T: 2 ** 40,
}

const SIZE_PATTERN = /^(\d{1,16}(?:\.\d{1,6})?)\s*(B|[KMGT](?:i?B)?)$/i

/** Describes a size in error messages. */
export const expectedSizeText = 'a size with a unit, such as 300MB or 1GiB'

/** Parses a size with its unit into bytes. `label` names the value in error messages. */
export function parseSize(text: string, label = 'a size'): number {
  const match = SIZE_PATTERN.exec(text)
  if (match === null) {
    const hint = /^\d{1,9}$/.test(text) ? `: add a unit, ${text}MB or ${text}MiB` : ''
    throw new UsageError(`${label} must be ${expectedSizeText}, not ${JSON.stringify(text)}${hint}`)
  }
  const [, number, unit = ''] = match
  const size = Math.round(Number(number) * (bytesPerUnit[unit.toUpperCase()] as number))
  if (size > MAX_SIZE_BYTES) {
    throw new UsageError(`${label} must be at most 1000TB, not ${JSON.stringify(text)}`)
  }
  return size
}

/** Formats bytes as the shortest string that `parseSize` accepts. */
export function formatSize(size: number): string {
  for (const unit of ['TiB', 'TB', 'GiB', 'GB', 'MiB', 'MB', 'KiB', 'kB']) {
    const unitBytes = bytesPerUnit[unit.toUpperCase()] as number
    if (size > 0 && size % unitBytes === 0) return `${size / unitBytes}${unit}`
  }
  return `${size}B`
}
