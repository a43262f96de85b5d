/** The pure parts of a kid's heap reports: its limit and its allocation sites. */

import { test } from 'tap'
import { findLargestAllocationSites } from '../../../../../src/features/monitoring/memory/kid/allocation-sites.js'
import {
  maxReserveBytes,
  oldSpaceLimit,
  readHeapFlags,
} from '../../../../../src/features/monitoring/memory/kid/heap-limit.js'
import { listMemoryGrowth } from '../../../../../src/features/monitoring/memory/leaks/describe-growth.js'
import { isReserveLow } from '../../../../../src/features/monitoring/memory/leaks/rules.js'
import type { HeapProfile } from '../../../../../src/protocol/heap-reports.js'

const mib = 2 ** 20
const reading = { type: 'heapReading', used: 1, limit: 2, isOnReserve: false } as const
const emptyProfile: HeapProfile = {
  type: 'heapProfile',
  reading,
  durationMs: 1,
  heap: 0,
  buffers: 0,
  native: 0,
  sites: [],
}

test("oldSpaceLimit: is derived from V8's heap flags, or else from the heap size limit", async (t) => {
  for (const [nodeOptions, execArgv, heapLimit, v8, expected] of [
    ['', ['--max-old-space-size=128'], 320, '13.6', 128],
    ['--max_old_space_size=64', [], 112, '11.3', 64],
    ['--max-old-space-size=64', ['--max-old-space-size=96'], 144, '11.3', 96],
    ['--max-old-space-size=64', ['--max-old-space-size-percentage=25'], 442, '13.6', 250],
    ['', ['--max-semi-space-size=64'], 704, '11.3', 512],
    ['', ['--max-old-space-size=0'], 4_144, '11.3', 4_096],
    ['', [], 4_288, '13.6', 4_096],
    ['', [], 1_048, '12.4', 1_024],
    ['', [], 1_120, '13.6', 1_024],
  ] as const) {
    const flags = readHeapFlags(nodeOptions, execArgv, () => 1_000 * mib)
    t.equal(Math.ceil(oldSpaceLimit(flags, heapLimit * mib, v8) / mib), expected)
  }
})

test("findLargestAllocationSites: sums allocations by the app's innermost stack frame", async (t) => {
  type Node = Parameters<typeof findLargestAllocationSites>[0]
  const node = (functionName: string, url: string, selfSize: number, ...children: Node[]) =>
    ({
      callFrame: { functionName, url, lineNumber: 3, columnNumber: 0 },
      selfSize,
      children,
    }) as Node
  const library = '/node_modules/orm/index.js'
  const root = node(
    '(root)',
    '',
    0,
    node(
      'save',
      'file:///app.js',
      1,
      node('insert', library, 2, node('push', '', 4)),
      node('', '/app.js', 5),
    ),
    node('emit', 'node:events', 1, node('onRow', library, 6), node('save', 'file:///app.js', 10)),
  )
  t.strictSame(findLargestAllocationSites(root), [
    { bytes: 17, frame: 'save (/app.js:4:1)' },
    { bytes: 6, frame: `onRow (${library}:4:1)` },
    { bytes: 5, frame: '/app.js:4:1, called by save (/app.js:4:1)' },
  ])
})

test('listMemoryGrowth: omits small amounts, and names memory outside the heap', async (t) => {
  const sites = [
    { bytes: 31e6, frame: 'a\x1b' },
    { bytes: 1e6, frame: 'b' },
  ]
  for (const [changes, expected] of [
    [{}, /^$/],
    [{ sites, heap: 32e6, native: 20e6 }, /^31 MB from a[^\p{Cc}|]+$/u],
    [{ sites, buffers: 90e6 }, /^90 MB outside the heap, in Buffers\|31 MB from a[^|]+$/],
    [{ native: 8e6 }, /^8\.0 MB outside the heap, in native code$/],
    [{ sites: null, heap: 5e6 }, /^5\.0 MB in the heap, whose profiler was not available$/],
  ] as const)
    t.match(listMemoryGrowth({ ...emptyProfile, ...changes }).join('|'), expected)
})

test('maxReserveBytes: half of the memory that a full heap leaves free', async (t) => {
  for (const [used, bytesToLimit, expected] of [
    [600, 0, 200],
    [600, 100, 150],
    [600, -50, 200],
    [600, 500, 0],
    [1_100, 0, 0],
  ] as const)
    t.equal(maxReserveBytes({ limit: 1_000, used }, bytesToLimit), expected)
})

test('isReserveLow: a reserve that memory has capped is low sooner', async (t) => {
  const onReserve = { ...reading, used: 110 * mib, limit: 100 * mib }
  t.notOk(isReserveLow(onReserve))
  t.ok(isReserveLow({ ...onReserve, maxReserve: 40 * mib }))
})
