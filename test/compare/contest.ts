/**
 * Runs a benchmark comparison: starts and warms up all candidates, measures them in turn, and
 * prints a table.
 */

import { cpus, release } from 'node:os'
import { summarize } from '../../src/tools/herd/statistics/statistics.js'
import type { Arguments } from './arguments.js'

/** The measurements of one candidate in one round, by name. */
export type Figures = Readonly<Record<string, number>>

/** A server or other program to measure. */
export interface Contestant<S> {
  readonly name: string
  /** Resolves to undefined if the candidate is not installed. */
  readonly start: () => Promise<S | undefined>
}

export interface Contest<S> {
  readonly title: string
  /** The first candidate is compared with each of the others. */
  readonly contestants: readonly Contestant<S>[]
  /** Runs until V8 has compiled the code that is measured. */
  readonly warmUp?: (server: S) => Promise<unknown>
  readonly measure: (server: S, round: number) => Promise<Figures>
}

/** Runs the comparison, unless --only excludes its title. */
export async function hold<S extends { stop(): Promise<unknown> }>(
  { only, rounds, warmUp }: Arguments,
  contest: Contest<S>,
): Promise<void> {
  const { title, contestants } = contest
  if (!title.includes(only)) return
  const up: { readonly name: string; readonly server: S; readonly all: Figures[] }[] = []
  try {
    for (const { name, start } of contestants) {
      const server = await start()
      if (server === undefined) {
        console.log(`${name}: not installed`)
        continue
      }
      up.push({ name, server, all: [] })
      if (warmUp > 0) await contest.warmUp?.(server)
    }
    for (let round = 0; round < rounds; round++) {
      // Rotate the order in each round, so that drift in machine speed affects all candidates
      // equally.
      for (const { server, all } of [
        ...up.slice(round % up.length),
        ...up.slice(0, round % up.length),
      ])
        all.push(await contest.measure(server, round + 1))
    }
  } finally {
    for (const { server } of up) await server.stop()
  }
  console.log(`\n${title}: median (least .. most) of ${rounds} rounds`)
  const [first] = up
  for (const figure of Object.keys(first?.all[0] ?? {})) {
    console.log(`  ${figure}`)
    const own = first?.all.map((each) => each[figure] as number) ?? []
    for (const { name, all } of up) {
      const values = all.map((each) => each[figure] as number)
      const ratios = own.map((value, round) => value / (values[round] as number))
      // There is no ratio to zero.
      const isCompared = name !== first?.name && ratios.every(Number.isFinite)
      const to = isCompared ? `${first?.name} to it: ${formatRange(ratios)}` : ''
      console.log(`    ${name.padEnd(28)} ${formatRange(values).padEnd(26)} ${to}`.trimEnd())
    }
  }
}

function formatRange(values: readonly number[]): string {
  const { median, least, most } = summarize(values)
  const digits = (value: number) => (value >= 100 ? value.toFixed(0) : value.toPrecision(3))
  return `${digits(median)} (${digits(least)} .. ${digits(most)})`
}

/** Describes the machine that the benchmarks run on. */
export function machine(): string {
  return `Node ${process.version}, Linux ${release()}, ${cpus().length} x ${cpus()[0]?.model.trim()}, loopback`
}
