/** Formats metrics in the Prometheus text format. Pure. */

import { type MetricHead, writeNumber } from './lines.js'

/**
 * Formats one metric. Each series has a label string from `formatLabels` and values laid out as in
 * `ReportedMetric`.
 */
export function writeMetric(
  { name, help, type, bounds = [] }: MetricHead,
  series: Iterable<readonly [labels: string, numbers: readonly number[]]>,
): string {
  let text = `# HELP ${name} ${escapeText(help)}\n# TYPE ${name} ${type}\n`
  const add = (suffix: string, labels: string, number: number) => {
    text += `${name}${suffix}${labels === '' ? '' : `{${labels}}`} ${writeNumber(number)}\n`
  }
  const ends = type === 'histogram' ? [...bounds, '+Inf'] : []
  for (const [labels, [first = 0, sum = 0, ...buckets]] of series) {
    if (type === 'counter' || type === 'gauge') {
      add('', labels, first)
      continue
    }
    const also = labels === '' ? '' : `${labels},`
    for (const [at, end] of ends.entries())
      add('_bucket', `${also}le="${end}"`, buckets[at] ?? first)
    add('_sum', labels, sum)
    add('_count', labels, first)
  }
  return text
}

/** Formats labels in Prometheus syntax, sorted by name. */
export function writeLabels(labels: Readonly<Record<string, string | number>>): string {
  return Object.keys(labels)
    .sort()
    .map((name) => `${name}="${escapeText(String(labels[name])).replaceAll('"', '\\"')}"`)
    .join()
}

/** Escapes backslashes and newlines in a help text or label value. */
export function escapeText(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
}
