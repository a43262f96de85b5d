/** Judges each cell of the harm matrix, and renders a summary with the cells that show harm. Pure. */

import { markdownTable, wrapText } from '../../docs/markdown.js'
import type { Results } from '../results.js'
import { harmServers } from '../scenarios.js'
import { connectionsOf, harmScenario, workloadSeconds, workloads } from '../workloads.js'
import { describeRun, formatMeasure, formatNumber, Series } from './samples.js'

/** The medians of one server's rounds. */
interface Cell {
  readonly sent: number
  readonly served: number
  readonly failed: number
  readonly p99Ms: number
}

const verdicts = {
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

function readCell(series: Series): Cell {
  return {
    sent: series.median('sent'),
    served: series.median('served'),
    failed: series.median('failed'),
    p99Ms: series.median('p99Ms'),
  }
}

export function renderHarm(results: Results): string[] {
  const { rounds, workloads: names } = results.plan.harm
  const cases = names.flatMap((name) =>
    connectionsOf(workloads[name]).map((kind) => {
      const pair = harmServers.map((server) =>
        readCell(new Series(results, 'harm', harmScenario(name, kind), server)),
      ) as [Cell, Cell]
      return { title: workloads[name].title, kind, pair, verdict: judgeCell(...pair) }
    }),
  )
  const counts = Object.entries(verdicts).map(([key, title]) => [
    title,
    formatNumber(cases.filter(({ verdict }) => verdict === key).length),
  ])
  const harms = cases
    .filter(({ verdict }) => verdict === 'goodput' || verdict === 'p99')
    .map(({ title, kind, pair }) => [
      title,
      kind,
      formatNumber(pair[1].sent),
      pair.map(({ served }) => formatNumber(served)).join(' / '),
      pair.map(({ p99Ms }) => formatMeasure(p99Ms)).join(' / '),
    ])
  const caption = `${describeRun(results)}
    Each figure is ${rounds === 1 ? 'from one round' : `the median of ${rounds} rounds`} of ${workloadSeconds} s.`
  const head = ['Harm, default / `fifo`', 'Connections', 'Sent', 'Served in time', 'p99 in ms']
  return [
    wrapText(caption),
    markdownTable(['The default, against `fifo`', 'Cases'], counts),
    ...(harms.length === 0 ? [] : [markdownTable(head, harms)]),
  ]
}
