/** Maps V8's coverage of a bundle to lines of the source. Pure. */

import { decode } from '@jridgewell/sourcemap-codec'

/**
 * Lists the tokens of a bundle with their origin. Closing brackets are left out, because V8 counts
 * the one after a `return` as never reached.
 * @returns {{ offset: number, source: string, line: number }[]}
 */
export function listTokens(code, { sources, mappings }) {
  const lineOffsets = [0, ...[...code.matchAll(/\n/g)].map(({ index }) => index + 1)]
  return decode(mappings)
    .flatMap((segments, row) =>
      segments.map(([column, source, line]) => ({
        offset: lineOffsets[row] + column,
        source: sources[source],
        line: line + 1,
      })),
    )
    .filter(({ offset, source }) => source !== undefined && /[^\s)\]};]/.test(code[offset] ?? ''))
}

/**
 * Sets `ran[i]` for each token that ran in one process. `functions` is V8's coverage of the bundle,
 * in which the innermost range around a token has its count.
 */
export function markTokens(tokens, functions, ran) {
  const ranges = functions.flatMap(({ ranges }) => ranges)
  ranges.sort((a, b) => a.startOffset - b.startOffset || b.endOffset - a.endOffset)
  const hasRun = new Uint8Array((tokens.at(-1)?.offset ?? 0) + 1)
  for (const { startOffset, endOffset, count } of ranges)
    hasRun.fill(count > 0 ? 1 : 0, startOffset, endOffset)
  for (let at = 0; at < tokens.length; at++) ran[at] |= hasRun[tokens[at].offset]
}

/** Abbreviates the lines that did not run, as in `3-5 9`. `lines` maps each line to whether it ran. */
export function formatMissedLines(lines) {
  const gaps = []
  let gap
  for (const [line, hasRun] of [...lines].sort(([a], [b]) => a - b)) {
    if (hasRun) gap = undefined
    else if (gap === undefined) {
      gap = [line]
      gaps.push(gap)
    } else gap[1] = line
  }
  return gaps.map((each) => each.join('-')).join(' ')
}
