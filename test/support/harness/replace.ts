/** Replaces properties for one test, because test files share a process. */

import { syncBuiltinESMExports } from 'node:module'
import type { Test } from 'tap'

/**
 * Replaces properties until the test ends, or until the returned function is called. Named imports
 * of built-in modules follow.
 */
export function replaceProperties<Target extends object>(
  t: Test,
  target: Target,
  replacements: { readonly [Name in keyof Target]?: unknown },
): () => void {
  const originals = new Map<string, PropertyDescriptor | undefined>()
  const restore = () => {
    for (const [name, original] of originals) {
      if (original === undefined) Reflect.deleteProperty(target, name)
      else Object.defineProperty(target, name, original)
    }
    syncBuiltinESMExports()
  }
  // This runs even after an early restore. Teardowns run in reverse order, so a property that was
  // replaced several times always ends with its real value.
  t.teardown(restore)
  for (const [name, value] of Object.entries(replacements)) {
    originals.set(name, Object.getOwnPropertyDescriptor(target, name))
    Object.defineProperty(target, name, { value, configurable: true, writable: true })
  }
  syncBuiltinESMExports()
  return restore
}
