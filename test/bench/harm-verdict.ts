/** Judges one case of the harm matrix. Pure. */

import { percentile } from '../../src/tools/herd/statistics/statistics.js'
import type { Sample, Server } from './results.js'
import { harmServers } from './scenarios.js'

/** The medians of one server's rounds. */
interface Cell {
  readonly sent: number
  readonly served: number
  readonly failed: number
  readonly p99Ms: number
}

export const verdicts = {
  better: 'Serves over 5% more in time',
  same: 'No clear difference',
  goodput: 'Harm: serves fewer',
  p99: 'Harm: higher p99',
  missing: 'Not measured',
} as const

function judgeCell(adaptive: Cell, fifo: Cell): keyof typeof verdicts {
  if (Number.isNaN(adaptive.served + fifo.served)) return 'missing'
  if (adaptive.served < 0.95 * fifo.served) return 'goodput'
  const maxP99Ms = Math.max(1.2 * fifo.p99Ms, fifo.p99Ms + 10)
  if (fifo.failed === 0 && adaptive.p99Ms > maxP99Ms) return 'p99'
  return adaptive.served > 1.05 * fifo.served ? 'better' : 'same'
}

function readCell(samples: readonly Sample[], server: Server): Cell {
  const rounds = samples.filter((sample) => sample.server === server)
  const median = (name: keyof Cell) =>
    percentile(
      rounds.map(({ figures }) => figures[name] ?? Number.NaN).filter(Number.isFinite),
      0.5,
    )
  return {
    sent: median('sent'),
    served: median('served'),
    failed: median('failed'),
    p99Ms: median('p99Ms'),
  }
}

/** The scenario under which a case is recorded when it is repeated alone. */
export function repeatScenario(scenario: string): string {
  return `${scenario}, alone`
}

export interface HarmCase {
  /** With the default order, and with `fifo`. */
  readonly pair: readonly [Cell, Cell]
  readonly verdict: keyof typeof verdicts
  readonly isHarmed: boolean
  readonly isRepeated: boolean
}

/** If the case was repeated alone, only the repeat counts, whichever way it falls. */
export function judgeCase(samples: readonly Sample[], scenario: string): HarmCase {
  const samplesOf = (name: string) => samples.filter((sample) => sample.scenario === name)
  const repeats = samplesOf(repeatScenario(scenario))
  const isRepeated = repeats.length > 0
  const counted = isRepeated ? repeats : samplesOf(scenario)
  const pair = harmServers.map((server) => readCell(counted, server)) as [Cell, Cell]
  const verdict = judgeCell(...pair)
  return { pair, verdict, isHarmed: verdict === 'goodput' || verdict === 'p99', isRepeated }
}
