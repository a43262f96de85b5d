/**
 * Works out the limit of V8's old space. V8 reports only `heap_size_limit`, which includes the
 * young generation: on Node.js 24, `--max-old-space-size=128` makes it 320 MiB. Pure.
 */

import { parseNodeFlags, parseNodeOptions } from '../../../../options/node-flags.js'
import type { MemoryLimit } from '../../../../system/processes/memory-limit.js'

const bytesPerMib = 2 ** 20

/** V8 chooses no smaller limit by itself, however little memory there is. */
export const minDefaultOldSpaceBytes = 256 * bytesPerMib

/** The sizes that flags have set, in bytes. */
export interface HeapFlags {
  readonly oldSpaceBytes: number | undefined
  readonly semiSpaceBytes: number | undefined
}

/** `getMemory` returns what `--max-old-space-size-percentage` refers to. */
export function readHeapFlags(
  nodeOptions: string,
  execArgv: readonly string[],
  getMemory: () => number,
): HeapFlags {
  // The last one wins, and 0 selects the default.
  const flags = [...parseNodeOptions(nodeOptions), ...parseNodeFlags(execArgv)].reverse()
  const numberOf = (flag: string) => Number(flags.find(({ name }) => name === flag)?.value)
  const percentage = numberOf('--max-old-space-size-percentage')
  const oldSpace = percentage
    ? Math.floor((percentage / 100) * getMemory())
    : numberOf('--max-old-space-size') * bytesPerMib
  return {
    oldSpaceBytes: oldSpace || undefined,
    semiSpaceBytes: numberOf('--max-semi-space-size') * bytesPerMib || undefined,
  }
}

/**
 * Exact if a flag has set either size. Otherwise it assumes the largest young generation that V8
 * chooses, which is three semi-spaces: 2.3 % of the heap or 48 MiB, and 8.6 % or 192 MiB since V8
 * 13 (measured on Node.js 20 to 26, with 256 MB to 24 GB).
 */
export function oldSpaceLimit(flags: HeapFlags, heapLimit: number, v8Version: string): number {
  if (flags.oldSpaceBytes !== undefined) return Math.min(flags.oldSpaceBytes, heapLimit)
  if (flags.semiSpaceBytes !== undefined) return heapLimit - 3 * flags.semiSpaceBytes
  const [share, max] = Number.parseInt(v8Version, 10) < 13 ? [0.023, 48] : [0.086, 192]
  return heapLimit - Math.min(Math.ceil(share * heapLimit), max * bytesPerMib)
}

/**
 * Whether V8 can have called back for lack of heap: it gives up from 80 % of the limit. Node.js 26
 * also calls back when the system refuses the memory for a Buffer.
 */
export function isHeapFull(committedBytes: number, limit: number): boolean {
  return committedBytes >= 0.8 * limit
}

/**
 * Half of the memory that will be free when the heap has grown by `bytesToLimit`. The rest is for
 * the other kids and the replacement. V8's abort ends one kid, but the OOM killer may end them all.
 */
export function maxReserveBytes({ limit, used }: MemoryLimit, bytesToLimit: number): number {
  return Math.max(0, Math.floor((limit - used - Math.max(0, bytesToLimit)) / 2))
}
