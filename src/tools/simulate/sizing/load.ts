/** The traffic for a simulated server: Poisson arrivals at a given rate, or a recorded load. */

import { UsageError } from '../../../common/errors.js'
import { recordingHeader } from '../../../protocol/load-recording.js'
import { seededRandom } from '../../herd/statistics/random.js'
import type { HandlerPhase } from '../client.js'
import { type DataLine, readDataLines } from './data-lines.js'
import { exponential } from './distributions.js'
import type { ServiceModel } from './service-time.js'

export interface Arrival {
  /** Milliseconds since the start of the load. */
  readonly offsetMs: number
  readonly handlerPhases: readonly HandlerPhase[]
}

export interface SimulatedLoad {
  readonly count: number
  /** The approximate duration of the load. */
  readonly durationMs: number
  /** Iterates over the arrivals in order. Every call yields the same ones. */
  arrivals(): Iterator<Arrival>
}

/** Parses the value of `--rate` into requests per millisecond. Throws UsageError. */
export function parseRate(text: string): number {
  const [, number, unit = ''] = /^(\d{1,9}(?:\.\d{1,6})?)\/(s|m|h)$/.exec(text.trim()) ?? []
  const seconds = { s: 1, m: 60, h: 3_600 }[unit] ?? 0
  if (Number(number) > 0) return Number(number) / seconds / 1_000
  throw new UsageError(
    `--rate must be a number of requests per time unit, such as 300/s, not ${JSON.stringify(text)}`,
  )
}

/** Poisson arrivals with an average of `rate` per millisecond. */
export function poissonLoad(
  rate: number,
  work: ServiceModel,
  count: number,
  seed: number,
): SimulatedLoad {
  const gap = exponential(1 / rate)
  return {
    count,
    durationMs: count / rate,
    *arrivals() {
      // Use separate generators, so that the arrival times do not depend on the service times.
      const [arrivalRandom, serviceRandom] = [seededRandom(seed), seededRandom(seed + 1_000_003)]
      let offsetMs = 0
      for (let i = 0; i < count; i++) {
        offsetMs += gap(arrivalRandom)
        yield { offsetMs, handlerPhases: work(serviceRandom) }
      }
    },
  }
}

/**
 * Reads a recorded load. Each line after the header has a request's arrival time, CPU time and wait
 * time, in milliseconds. Throws UsageError.
 */
export function readRecordedLoad(file: string): SimulatedLoad {
  let allLines: DataLine[]
  try {
    allLines = readDataLines(file)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    throw new UsageError(`--from ${file} cannot be read: ${code}`)
  }
  const [first, ...lines] = allLines
  if (first?.text !== recordingHeader) {
    const hint = first?.text.startsWith('preforkd-load ')
      ? ': it was written by a later release of preforkd'
      : ''
    throw new UsageError(`--from ${file} must begin with the line ${recordingHeader}${hint}`)
  }
  const sortedArrivals = lines.map(
    ({ number, text }): Arrival => parseArrival(text, `line ${number} of ${file}`),
  )
  sortedArrivals.sort((a, b) => a.offsetMs - b.offsetMs)
  const [begin, end] = [sortedArrivals[0], sortedArrivals.at(-1)]
  if (begin === undefined || end === undefined)
    throw new UsageError(`--from ${file} has no requests`)
  const rebasedArrivals = sortedArrivals.map(({ offsetMs, handlerPhases }) => ({
    offsetMs: offsetMs - begin.offsetMs,
    handlerPhases,
  }))
  return {
    count: rebasedArrivals.length,
    durationMs: end.offsetMs - begin.offsetMs,
    arrivals: () => rebasedArrivals.values(),
  }
}

function parseArrival(line: string, location: string): Arrival {
  const words = line.split(/\s+/)
  if (words.length !== 3 || !words.every((word) => /^\d{1,15}(\.\d+)?$/.test(word))) {
    throw new UsageError(
      `${location} must contain three numbers in milliseconds (arrival time, CPU time and wait time), not ${JSON.stringify(line.slice(0, 60))}`,
    )
  }
  const [offsetMs = 0, cpu = 0, wait = 0] = words.map(Number)
  const computePhase: HandlerPhase = { kind: 'compute', durationMs: cpu }
  return {
    offsetMs,
    handlerPhases: wait === 0 ? [computePhase] : [computePhase, { kind: 'wait', durationMs: wait }],
  }
}
