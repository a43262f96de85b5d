/** Formats metrics in the Prometheus text format. Pure. */

/** What the HELP and TYPE lines of a metric need. */
interface MetricMetadata {
  readonly name: string
  readonly help: string
  readonly type: 'counter' | 'gauge' | 'histogram' | 'summary'
  /** The upper bounds of a histogram's buckets, without +Inf. */
  readonly bounds?: readonly number[]
}

/**
 * Formats one metric. Each series has a label string from `formatLabels` and its numbers: the
 * value of a counter or gauge, or else the count, the sum and the cumulative buckets.
 */
export function formatMetric(
  { name, help, type, bounds = [] }: MetricMetadata,
  series: Iterable<readonly [labels: string, numbers: readonly number[]]>,
): string {
  let text = `# HELP ${name} ${escapeText(help)}\n# TYPE ${name} ${type}\n`
  const addSample = (suffix: string, labels: string, number: number) => {
    text += `${name}${suffix}${labels === '' ? '' : `{${labels}}`} ${formatNumber(number)}\n`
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

function formatNumber(number: number): string {
  if (Math.abs(number) !== Infinity) return String(number)
  return number > 0 ? '+Inf' : '-Inf'
}

/** Formats labels in Prometheus syntax, sorted by name. */
export function formatLabels(labels: Readonly<Record<string, string | number>>): string {
  return Object.keys(labels)
    .sort()
    .map((name) => `${name}="${escapeText(String(labels[name])).replaceAll('"', '\\"')}"`)
    .join()
}

/** Escapes backslashes and newlines in a help text or label value. */
function escapeText(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
}
