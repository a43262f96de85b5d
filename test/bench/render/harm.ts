/** Renders a summary of the harm matrix, and the cases that show harm or were repeated. Pure. */

import { markdownTable, wrapText } from '../../docs-generator/markdown.js'
import { judgeCase, verdicts } from '../harm-verdict.js'
import type { Results } from '../results.js'
import { connectionsOf, harmScenario, workloadSeconds, workloads } from '../workloads.js'
import { formatMeasure, formatNumber } from './samples.js'

export function renderHarm(results: Results): string[] {
  const { rounds, workloads: names } = results.plan.harm
  const samples = results.sections.harm?.samples ?? []
  const cases = names.flatMap((name) =>
    connectionsOf(workloads[name]).map((kind) => ({
      title: workloads[name].title,
      kind,
      ...judgeCase(samples, harmScenario(name, kind)),
    })),
  )
  const counts = Object.entries(verdicts).map(([key, title]) => [
    title,
    formatNumber(cases.filter(({ verdict }) => verdict === key).length),
  ])
  const details = cases
    .filter(({ isHarmed, isRepeated }) => isHarmed || isRepeated)
    .map(({ title, kind, pair, verdict }) => [
      title,
      kind,
      formatNumber(pair[1].sent),
      pair.map(({ served }) => formatNumber(served)).join(' / '),
      pair.map(({ p99Ms }) => formatMeasure(p99Ms)).join(' / '),
      verdicts[verdict],
    ])
  const caption = `Each figure is ${rounds === 1 ? 'from one round' : `the median of ${rounds} rounds`} of ${workloadSeconds} s.`
  const head = [
    'Alone, default / `fifo`',
    'Connections',
    'Sent',
    'Served in time',
    'p99 in ms',
    'Result',
  ]
  return [
    wrapText(caption),
    markdownTable(['The default, against `fifo`', 'Cases'], counts),
    ...(details.length === 0 ? [] : [markdownTable(head, details)]),
  ]
}
