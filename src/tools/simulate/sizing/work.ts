/**
 * Parses the cost of a request as operators write it: `3ms cpu + lognormal 20ms 90ms wait` for
 * --service, and `10%:50ms` for --block.
 */

import { readFileSync } from 'node:fs'
import { UsageError } from '../../../errors.js'
import type { Part } from '../client.js'
import { type Draw, exponential, lognormal, oneOf, type Random } from './draws.js'

/** Draws the handler phases of the next request. */
export type Work = (random: Random) => Part[]

const milliseconds: Readonly<Record<string, number>> = { us: 0.001, ms: 1, s: 1_000, m: 60_000 }
const kinds: Readonly<Record<string, Part['does']>> = {
  cpu: 'compute',
  wait: 'wait',
  block: 'block',
}
const expected = "parts like '3ms cpu + exp 20ms wait'"

/** Parses a duration such as 0.5ms. Unlike in server options, it may be less than a millisecond. */
export function timeOf(text: string): number | undefined {
  const [, number, unit = ''] = /^(\d{1,9}(?:\.\d{1,6})?)(us|ms|s|m)$/.exec(text) ?? []
  return number === undefined ? undefined : Number(number) * (milliseconds[unit] as number)
}

/** Parses the value of `--service`. Throws UsageError. */
export function workOf(text: string): Work {
  const parts = text
    .trim()
    .split(/\s+\+\s+/)
    .map((part) => {
      const words = part.split(/\s+/)
      const does = kinds[words.pop() ?? '']
      if (does === undefined) {
        throw new UsageError(
          `--service must be ${expected}, not ${JSON.stringify(text)}: ${JSON.stringify(part)} does not end with cpu, wait or block`,
        )
      }
      return { does, draw: drawOf(words, text) }
    })
  return (random) => parts.map(({ does, draw }) => ({ does, lasts: draw(random) }))
}

function drawOf(words: readonly string[], text: string): Draw {
  const [first = '', ...rest] = words
  const times = (timeOf(first) === undefined ? rest : words).map(timeOf)
  const [one = 0, other = 0] = times
  const isRight = !times.includes(undefined)
  if (isRight && times.length === 1 && (first === 'fixed' || words.length === 1)) return () => one
  if (isRight && times.length === 1 && first === 'exp') return exponential(one)
  if (isRight && times.length === 2 && first === 'lognormal' && one > 0 && other >= one) {
    return lognormal(one, other)
  }
  if (words.length === 1) return oneOf(samplesIn(first))
  throw new UsageError(
    `--service must be ${expected}, not ${JSON.stringify(text)}: a time is 3ms, exp MEAN, lognormal MEDIAN P99 or a FILE`,
  )
}

/** Reads a file with one duration in milliseconds per line. */
function samplesIn(file: string): number[] {
  let text: string
  try {
    text = readFileSync(file, 'utf8')
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    throw new UsageError(
      `${file} in --service is neither a time with a unit nor a readable file: ${code}`,
    )
  }
  const lines = text.trim().split(/\s*\n\s*/)
  const wrong = lines.findIndex((line) => !/^\d+(\.\d+)?$/.test(line))
  if (wrong === -1) return lines.map(Number)
  throw new UsageError(
    `${file} must contain one number of milliseconds per line, not ${JSON.stringify(lines[wrong]?.slice(0, 60))} on line ${wrong + 1}`,
  )
}

/**
 * Parses the value of `--block`, and makes that percentage of the requests start with a blocking
 * phase. Throws UsageError.
 */
export function withBlocks(work: Work, text: string): Work {
  const [, percent, time = ''] = /^(\d{1,3}(?:\.\d+)?)%:(.+)$/.exec(text.trim()) ?? []
  const lasts = timeOf(time)
  if (lasts === undefined || Number(percent) > 100) {
    throw new UsageError(
      `--block must be a percentage of requests and a time, such as 10%:50ms, not ${JSON.stringify(text)}`,
    )
  }
  const part = Number(percent) / 100
  const blocks: Part = { does: 'block', lasts }
  return (random) => (random() < part ? [blocks, ...work(random)] : work(random))
}
