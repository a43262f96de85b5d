/** Interval arithmetic on time spans. */

export type Span = readonly [from: number, to: number]

/** Merges spans that touch or overlap, and sorts them. */
export function mergeSpans(spans: readonly Span[]): Span[] {
  const mergedSpans: [number, number][] = []
  for (const [from, to] of [...spans].sort((a, b) => a[0] - b[0])) {
    const last = mergedSpans.at(-1)
    if (last !== undefined && from <= last[1]) last[1] = Math.max(last[1], to)
    else mergedSpans.push([from, to])
  }
  return mergedSpans
}

/** The sorted spans in which at least `count` of the given spans overlap. */
export function whereAtLeast(count: number, spans: readonly Span[]): Span[] {
  const edges = spans.flatMap(([from, to]) => [[from, 1] as const, [to, -1] as const])
  edges.sort(([a, up], [b, down]) => a - b || up - down)
  const resultSpans: Span[] = []
  let depth = 0
  let since = 0
  for (const [at, change] of edges) {
    if (depth < count && depth + change >= count) since = at
    if (depth >= count && depth + change < count && at > since) resultSpans.push([since, at])
    depth += change
  }
  return resultSpans
}

/**
 * The parts of a span that none of the lists covers. Each list must be sorted and free of overlaps.
 */
export function gaps(span: Span, ...lists: readonly (readonly Span[])[]): Span[] {
  return lists.reduce<Span[]>(
    (parts, list) => parts.flatMap((part) => subtractSpans(part, list)),
    [span],
  )
}

function subtractSpans([from, to]: Span, spans: readonly Span[]): Span[] {
  const resultSpans: Span[] = []
  let cursor = from
  for (let i = firstAfter(spans, from); i < spans.length; i++) {
    const [begin, end] = spans[i] as Span
    if (begin >= to) break
    if (begin > cursor) resultSpans.push([cursor, begin])
    cursor = Math.max(cursor, end)
  }
  if (cursor < to) resultSpans.push([cursor, to])
  return resultSpans
}

/** Binary search: the index of the first span that ends after `time`. */
function firstAfter(spans: readonly Span[], time: number): number {
  let low = 0
  let high = spans.length
  while (low < high) {
    const middle = (low + high) >> 1
    if ((spans[middle] as Span)[1] > time) high = middle
    else low = middle + 1
  }
  return low
}
