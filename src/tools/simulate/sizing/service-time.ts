/**
 * Parses the cost of a request as operators write it: `3ms cpu + lognormal 20ms 90ms wait` for
 * --service, and `10%:50ms` for --block.
 */

import { UsageError } from '../../../common/errors.js'
import type { HandlerPhase } from '../client.js'
import { type DataLine, readDataLines } from './data-lines.js'
import {
  type Distribution,
  exponential,
  lognormal,
  pickUniformly,
  type Random,
} from './distributions.js'

/** Draws the handler phases of the next request. */
export type ServiceModel = (random: Random) => HandlerPhase[]

const msPerUnit: Readonly<Record<string, number>> = { us: 0.001, ms: 1, s: 1_000, m: 60_000 }
const phaseKindsByWord: Readonly<Record<string, HandlerPhase['kind']>> = {
  cpu: 'compute',
  wait: 'wait',
  block: 'block',
}
const expectedSyntax = "parts like '3ms cpu + exp 20ms wait'"

/** Parses a duration such as 0.5ms. Unlike in server options, it may be less than a millisecond. */
export function parseTime(text: string): number | undefined {
  const [, number, unit = ''] = /^(\d{1,9}(?:\.\d{1,6})?)(us|ms|s|m)$/.exec(text) ?? []
  return number === undefined ? undefined : Number(number) * (msPerUnit[unit] as number)
}

/** Parses the value of `--service`. Throws UsageError. */
export function parseServiceModel(text: string): ServiceModel {
  const parts = text
    .trim()
    .split(/\s+\+\s+/)
    .map((part) => {
      const words = part.split(/\s+/)
      const kind = phaseKindsByWord[words.pop() ?? '']
      if (kind === undefined) {
        throw new UsageError(
          `--service must be ${expectedSyntax}, not ${JSON.stringify(text)}: ${JSON.stringify(part)} does not end with cpu, wait or block`,
        )
      }
      return { kind, draw: parseDistribution(words, text) }
    })
  return (random) => parts.map(({ kind, draw }) => ({ kind, durationMs: draw(random) }))
}

function parseDistribution(words: readonly string[], text: string): Distribution {
  const [first = '', ...rest] = words
  const times = (parseTime(first) === undefined ? rest : words).map(parseTime)
  const [one = 0, other = 0] = times
  const isValid = !times.includes(undefined)
  if (isValid && times.length === 1 && (first === 'fixed' || words.length === 1)) return () => one
  if (isValid && times.length === 1 && first === 'exp') return exponential(one)
  if (isValid && times.length === 2 && first === 'lognormal' && one > 0 && other >= one) {
    return lognormal(one, other)
  }
  if (words.length === 1) return pickUniformly(readSamples(first))
  throw new UsageError(
    `--service must be ${expectedSyntax}, not ${JSON.stringify(text)}: a time is 3ms, exp MEAN, lognormal MEDIAN P99 or a FILE`,
  )
}

/** Reads a file with one duration in milliseconds per line. */
function readSamples(file: string): number[] {
  let lines: DataLine[]
  try {
    lines = readDataLines(file)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    throw new UsageError(
      `${file} in --service is neither a time with a unit nor a readable file: ${code}`,
    )
  }
  if (lines.length === 0) throw new UsageError(`${file} in --service is empty`)
  const invalidLine = lines.find(({ text }) => !/^\d+(\.\d+)?$/.test(text))
  if (invalidLine === undefined) return lines.map(({ text }) => Number(text))
  throw new UsageError(
    `${file} must contain one number of milliseconds per line, not ${JSON.stringify(invalidLine.text.slice(0, 60))} on line ${invalidLine.number}`,
  )
}

/**
 * Parses the value of `--block`, and makes that percentage of the requests start with a blocking
 * phase. Throws UsageError.
 */
export function withBlockingRequests(work: ServiceModel, text: string): ServiceModel {
  const [, percent, time = ''] = /^(\d{1,3}(?:\.\d+)?)%:(.+)$/.exec(text.trim()) ?? []
  const durationMs = parseTime(time)
  if (durationMs === undefined || Number(percent) > 100) {
    throw new UsageError(
      `--block must be a percentage of requests and a time, such as 10%:50ms, not ${JSON.stringify(text)}`,
    )
  }
  const fraction = Number(percent) / 100
  const blockingPhase: HandlerPhase = { kind: 'block', durationMs }
  return (random) => (random() < fraction ? [blockingPhase, ...work(random)] : work(random))
}
