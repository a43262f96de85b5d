/**
 * Finds near-heap-limit callbacks that were added before the kid's code ran. V8 calls only the
 * newest one, and has no API to list them, so ours would hide them.
 */

import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { loadBuiltinModule } from '../../../../common/builtins.js'
import { readClosureVariable } from '../../../../system/processes/closure-variable.js'

/** `nodeFlags` has NODE_OPTIONS and the flags of the command line. */
export function hasOtherHeapCallback(nodeFlags: string): boolean {
  return (
    /--heapsnapshot[-_]near[-_]heap[-_]limit/.test(nodeFlags) ||
    isSnapshotRequested() ||
    Object.keys(createRequire('/').cache).some(isAddonWithHeapCallback)
  )
}

/** Whether a preloaded module has called `v8.setHeapSnapshotNearHeapLimit()`. In doubt, it has. */
function isSnapshotRequested(): boolean {
  const { moduleLoadList } = process as { moduleLoadList?: string[] }
  if (moduleLoadList?.includes('NativeModule v8') === false) return false
  const setter = loadBuiltinModule('v8').setHeapSnapshotNearHeapLimit
  return readClosureVariable(setter, 'heapSnapshotNearHeapLimitCallbackAdded') !== false
}

/** A profiler's addon names the function among the symbols that it imports. */
function isAddonWithHeapCallback(path: string): boolean {
  try {
    return path.endsWith('.node') && readFileSync(path).includes('AddNearHeapLimitCallback')
  } catch {
    // Some loaders unpack an addon to a temporary file, and delete it.
    return false
  }
}
