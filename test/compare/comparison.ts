/**
 * Runs a benchmark comparison: starts and warms up all candidates, measures them in turn, and
 * prints a table.
 */

import { cpus, release } from 'node:os'
import { summarize } from '../../src/tools/herd/statistics/statistics.js'
import type { BenchOptions } from './arguments.js'

/** The measurements of one candidate in one round, by name. */
export type Measurements = Readonly<Record<string, number>>

/** A server or other program to measure. */
export interface Candidate<S> {
  readonly name: string
  /** Resolves to undefined if the candidate is not installed. */
  readonly start: () => Promise<S | undefined>
}

export interface Comparison<S> {
  readonly title: string
  /** The first candidate is compared with each of the others. */
  readonly candidates: readonly Candidate<S>[]
  /** Runs until V8 has compiled the code that is measured. */
  readonly warmUp?: (server: S) => Promise<unknown>
  readonly measure: (server: S, round: number) => Promise<Measurements>
}

/** Runs the comparison, unless --only excludes its title. */
export async function runComparison<S extends { stop(): Promise<unknown> }>(
  { only, rounds, warmUpSeconds }: BenchOptions,
  comparison: Comparison<S>,
): Promise<void> {
  const { title, candidates } = comparison
  if (!title.includes(only)) return
  const runningServers: {
    readonly name: string
    readonly server: S
    readonly all: Measurements[]
  }[] = []
  try {
    for (const { name, start } of candidates) {
      const server = await start()
      if (server === undefined) {
        console.log(`${name}: not installed`)
        continue
      }
      runningServers.push({ name, server, all: [] })
      if (warmUpSeconds > 0) await comparison.warmUp?.(server)
    }
    for (let round = 0; round < rounds; round++) {
      // Rotate the order in each round, so that drift in machine speed affects all candidates
      // equally.
      for (const { server, all } of [
        ...runningServers.slice(round % runningServers.length),
        ...runningServers.slice(0, round % runningServers.length),
      ])
        all.push(await comparison.measure(server, round + 1))
    }
  } finally {
    for (const { server } of runningServers) await server.stop()
  }
  console.log(`\n${title}: median (least .. most) of ${rounds} rounds`)
  const [first] = runningServers
  for (const metric of Object.keys(first?.all[0] ?? {})) {
    console.log(`  ${metric}`)
    const firstValues = first?.all.map((each) => each[metric] as number) ?? []
    for (const { name, all } of runningServers) {
      const values = all.map((each) => each[metric] as number)
      const ratios = firstValues.map((value, round) => value / (values[round] as number))
      // There is no ratio to zero.
      const isCompared = name !== first?.name && ratios.every(Number.isFinite)
      const ratioText = isCompared ? `${first?.name} to it: ${formatRange(ratios)}` : ''
      console.log(`    ${name.padEnd(28)} ${formatRange(values).padEnd(26)} ${ratioText}`.trimEnd())
    }
  }
}

function formatRange(values: readonly number[]): string {
  const { median, min, max } = summarize(values)
  const formatNumber = (value: number) => (value >= 100 ? value.toFixed(0) : value.toPrecision(3))
  return `${formatNumber(median)} (${formatNumber(min)} .. ${formatNumber(max)})`
}

/** Describes the machine that the benchmarks run on. */
export function describeMachine(): string {
  return `Node ${process.version}, Linux ${release()}, ${cpus().length} x ${cpus()[0]?.model.trim()}, loopback`
}
