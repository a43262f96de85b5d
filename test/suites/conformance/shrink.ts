/**
 * Minimizes a probe while it still reproduces a difference, to make the difference easier to
 * understand.
 */

import { compare, type Difference, unexplainedDifferences } from './compare.js'
import type { Probe } from './probe.js'

/** Repeatedly takes the shortest reduction that still differs, until there is none. */
export async function shrink(
  difference: Difference,
  plainPort: number,
  oursPort: number,
): Promise<Difference> {
  let shortestDifference = difference
  for (;;) {
    const remainingDifferences = unexplainedDifferences(
      await compare(reductions(shortestDifference.probe), plainPort, oursPort),
    )
    const [next] = remainingDifferences.sort((a, b) => probeCost(a.probe) - probeCost(b.probe))
    if (next === undefined) return shortestDifference
    shortestDifference = next
  }
}

/** The length penalty for each part, because a probe in one part is easier to understand. */
const partPenalty = 10

function probeCost({ parts }: Probe): number {
  return parts.reduce((sum, part) => sum + part.length + partPenalty, 0)
}

/**
 * All reductions of a probe: with its parts joined, or with a slice removed from one part (all of
 * it, a half, a quarter, down to one byte).
 */
function reductions({ parts, ...rest }: Probe): Probe[] {
  const candidates: Buffer[][] = parts.length > 1 ? [[Buffer.concat(parts)]] : []
  for (const [i, part] of parts.entries()) {
    const [before, after] = [parts.slice(0, i), parts.slice(i + 1)]
    for (const piece of withSliceRemoved(part)) {
      const keptPieces = piece.length > 0 ? [piece] : []
      candidates.push([...before, ...keptPieces, ...after])
    }
  }
  return candidates.filter((parts) => parts.length > 0).map((parts) => ({ ...rest, parts }))
}

/** Every way to remove one slice from the bytes, for slices of each size. */
function withSliceRemoved(bytes: Buffer): Buffer[] {
  const candidates: Buffer[] = []
  for (let size = bytes.length; size > 0; size = size > 1 ? Math.ceil(size / 2) : 0) {
    for (let at = 0; at < bytes.length; at += size) {
      candidates.push(Buffer.concat([bytes.subarray(0, at), bytes.subarray(at + size)]))
    }
  }
  return candidates
}
