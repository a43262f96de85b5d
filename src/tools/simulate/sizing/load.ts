/** The traffic for a simulated server: Poisson arrivals at a given rate, or a recorded load. */

import { readFileSync } from 'node:fs'
import { UsageError } from '../../../errors.js'
import { recordingOpens } from '../../../features/admin/ctl/ctl-record.js'
import { randomFrom } from '../../herd/statistics/random.js'
import type { Part } from '../client.js'
import { exponential } from './draws.js'
import type { Work } from './work.js'

export interface Visit {
  /** Milliseconds since the start of the load. */
  readonly at: number
  readonly parts: readonly Part[]
}

export interface Load {
  readonly count: number
  /** The approximate duration of the load. */
  readonly lasts: number
  /** Iterates over the arrivals in order. Every call yields the same ones. */
  visits(): Iterator<Visit>
}

/** Parses the value of `--rate` into requests per millisecond. Throws UsageError. */
export function rateOf(text: string): number {
  const [, number, unit = ''] = /^(\d{1,9}(?:\.\d{1,6})?)\/(s|m|h)$/.exec(text.trim()) ?? []
  const seconds = { s: 1, m: 60, h: 3_600 }[unit] ?? 0
  if (Number(number) > 0) return Number(number) / seconds / 1_000
  throw new UsageError(
    `--rate must be a number of requests per time unit, such as 300/s, not ${JSON.stringify(text)}`,
  )
}

/** Poisson arrivals with an average of `rate` per millisecond. */
export function atRate(rate: number, work: Work, count: number, seed: number): Load {
  const gap = exponential(1 / rate)
  return {
    count,
    lasts: count / rate,
    *visits() {
      // Use separate generators, so that the arrival times do not depend on the service times.
      const [when, what] = [randomFrom(seed), randomFrom(seed + 1_000_003)]
      for (let [left, at] = [count, gap(when)]; left > 0; left--, at += gap(when)) {
        yield { at, parts: work(what) }
      }
    },
  }
}

/**
 * Reads a recorded load. Each line after the header has a request's arrival time, CPU time and wait
 * time, in milliseconds. Throws UsageError.
 */
export function recordedIn(file: string): Load {
  let text: string
  try {
    text = readFileSync(file, 'utf8')
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    throw new UsageError(`--from ${file} cannot be read: ${code}`)
  }
  const [first = '', ...lines] = text.trimEnd().split(/\r?\n/)
  if (first.trim() !== recordingOpens) {
    const why = first.startsWith('preforkd-load ')
      ? ': it was written by a later release of preforkd'
      : ''
    throw new UsageError(`--from ${file} must begin with the line ${recordingOpens}${why}`)
  }
  const visits = lines.map((line, at): Visit => visitOf(line, `line ${at + 2} of ${file}`))
  visits.sort((a, b) => a.at - b.at)
  const [begin, end] = [visits[0], visits.at(-1)]
  if (begin === undefined || end === undefined)
    throw new UsageError(`--from ${file} has no requests`)
  const moved = visits.map(({ at, parts }) => ({ at: at - begin.at, parts }))
  return { count: moved.length, lasts: end.at - begin.at, visits: () => moved.values() }
}

function visitOf(line: string, where: string): Visit {
  const words = line.trim().split(/\s+/)
  if (words.length !== 3 || !words.every((word) => /^\d{1,15}(\.\d+)?$/.test(word))) {
    throw new UsageError(
      `${where} must contain three numbers in milliseconds (arrival time, CPU time and wait time), not ${JSON.stringify(line.slice(0, 60))}`,
    )
  }
  const [at = 0, cpu = 0, wait = 0] = words.map(Number)
  const computes: Part = { does: 'compute', lasts: cpu }
  return { at, parts: wait === 0 ? [computes] : [computes, { does: 'wait', lasts: wait }] }
}
