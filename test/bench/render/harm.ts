/** Renders the harm matrix, and judges each of its cells. Pure. */

import { markdownTable, wrapText } from '../../docs/markdown.js'
import type { Results } from '../results.js'
import { harmServers } from '../scenarios.js'
import { connectionsOf, harmScenario, workloadSeconds, workloads } from '../workloads.js'
import { describeRun, formatMeasure, formatNumber, noFigure, Series } from './samples.js'

/** The medians of one server's rounds. */
interface Cell {
  readonly sent: number
  readonly served: number
  readonly failed: number
  readonly p99Ms: number
}

/** Whether the default is worse than `fifo`, and in what. */
function judgeCell(adaptive: Cell, fifo: Cell): string {
  if (Number.isNaN(adaptive.served + fifo.served)) return noFigure
  if (adaptive.served < 0.95 * fifo.served) return '**goodput**'
  const maxP99Ms = Math.max(1.2 * fifo.p99Ms, fifo.p99Ms + 10)
  return fifo.failed === 0 && adaptive.p99Ms > maxP99Ms ? '**p99**' : 'none'
}

export function renderHarm(results: Results): string[] {
  const { rounds, workloads: names } = results.plan.harm
  const rows = names.flatMap((name) =>
    connectionsOf(workloads[name]).map((kind) => {
      const [adaptive, fifo] = harmServers.map((server) => {
        const series = new Series(results, 'harm', harmScenario(name, kind), server)
        const median = (figure: string) => series.median(figure)
        return {
          sent: median('sent'),
          served: median('served'),
          failed: median('failed'),
          p99Ms: median('p99Ms'),
        }
      }) as [Cell, Cell]
      return [
        workloads[name].title,
        kind,
        formatNumber(fifo.sent),
        [adaptive, fifo].map(({ served }) => formatNumber(served)).join(' / '),
        fifo.failed === 0
          ? [adaptive, fifo].map(({ p99Ms }) => formatMeasure(p99Ms)).join(' / ')
          : '',
        judgeCell(adaptive, fifo),
      ]
    }),
  )
  const caption = `${describeRun(results)}
    Each figure is ${rounds === 1 ? 'from one round' : `the median of ${rounds} rounds`} of ${workloadSeconds} s.
    Pairs show the default first, then \`fifo\`.`
  const head = ['Workload', 'Connections', 'Sent', 'Served in time', 'p99 in ms', 'Harm']
  return [wrapText(caption), markdownTable(head, rows)]
}
