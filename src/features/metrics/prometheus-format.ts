/** Formats metrics in the Prometheus text format. Pure. */

import { encodeNumber, type MetricDefinition } from './protocol.js'

/**
 * Formats one metric. Each series has a label string from `formatLabels` and values laid out as in
 * `ReportedMetric`.
 */
export function formatMetric(
  { name, help, type, bounds = [] }: MetricDefinition,
  series: Iterable<readonly [labels: string, numbers: readonly number[]]>,
): string {
  let text = `# HELP ${name} ${escapeText(help)}\n# TYPE ${name} ${type}\n`
  const addSample = (suffix: string, labels: string, number: number) => {
    text += `${name}${suffix}${labels === '' ? '' : `{${labels}}`} ${encodeNumber(number)}\n`
  }
  const upperBounds = type === 'histogram' ? [...bounds, '+Inf'] : []
  for (const [labels, [first = 0, sum = 0, ...buckets]] of series) {
    if (type === 'counter' || type === 'gauge') {
      addSample('', labels, first)
      continue
    }
    const labelPrefix = labels === '' ? '' : `${labels},`
    for (const [index, bound] of upperBounds.entries())
      addSample('_bucket', `${labelPrefix}le="${bound}"`, buckets[index] ?? first)
    addSample('_sum', labels, sum)
    addSample('_count', labels, first)
  }
  return text
}

/** Formats labels in Prometheus syntax, sorted by name. */
export function formatLabels(labels: Readonly<Record<string, string | number>>): string {
  return Object.keys(labels)
    .sort()
    .map((name) => `${name}="${escapeText(String(labels[name])).replaceAll('"', '\\"')}"`)
    .join()
}

/** Escapes backslashes and newlines in a help text or label value. */
export function escapeText(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
}
