/** Sums a sampling heap profile by the app's function that made each allocation. Pure. */

import type { HeapProfiler } from 'node:inspector'
import { type AllocationSite, maxAllocationSites } from '../../../../protocol/heap-reports.js'
import { describeAppFrame, type StackFrame } from '../../stacks/stack-frames.js'

/** Returns the sites that hold the most, largest first. */
export function findLargestAllocationSites(
  root: HeapProfiler.SamplingHeapProfileNode,
): AllocationSite[] {
  const bytesByFrame = new Map<string, number>()
  /** Outermost first. V8 records at most 128 frames. */
  const stack: StackFrame[] = []
  const visit = ({ callFrame, selfSize, children }: HeapProfiler.SamplingHeapProfileNode) => {
    const { functionName: name, url: file, lineNumber, columnNumber } = callFrame
    stack.push({ name, file, line: lineNumber + 1, column: columnNumber + 1 })
    if (selfSize > 0) {
      const frame = describeAppFrame([...stack].reverse())
      bytesByFrame.set(frame, (bytesByFrame.get(frame) ?? 0) + selfSize)
    }
    children.forEach(visit)
    stack.pop()
  }
  root.children.forEach(visit)
  return [...bytesByFrame]
    .map(([frame, bytes]) => ({ bytes, frame }))
    .sort((a, b) => b.bytes - a.bytes)
    .slice(0, maxAllocationSites)
}
