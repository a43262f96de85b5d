/** Keeps the memory of this process small: the free pages of malloc, and V8's young generation. */

import { loadBuiltinModule } from '../../common/builtins.js'
import { binding } from '../binding.js'

/**
 * Returns the free pages of malloc to the system. V8's compiler threads leave them behind, 25 MB
 * for a small Express app, and glibc would keep them for good. Does nothing with another C library.
 * It is slow on a large native heap, so it gets at most 0.2 % of the time. The compiler works in
 * bursts, so the share of the last 30 s can be used at once.
 */
export const releaseFreeMemory = throttleToTimeShare(() => binding.trimMalloc(), 0.002, 30_000)

/**
 * Wraps `work`, so that a call is skipped if earlier ones have used up its share of the time. The
 * unused share of up to `savedMs` is kept, as in a token bucket.
 */
export function throttleToTimeShare(
  work: () => void,
  maxShare: number,
  savedMs: number,
  now = () => performance.now(),
): () => void {
  let nextCallAt = Number.NEGATIVE_INFINITY
  return () => {
    const startedAt = now()
    if (startedAt < nextCallAt) return
    work()
    nextCallAt = Math.max(nextCallAt, startedAt - savedMs) + (now() - startedAt) / maxShare
  }
}

/**
 * Collects the garbage of the startup, and stops V8 from growing the young generation again.
 * `--max-semi-space-size` has no effect once a process runs. Only for the command's parent, not
 * for a kid or an embedding program, and only after its startup: with other V8 flags, code caches
 * are rejected, even those of Node.js.
 */
export function shrinkHeap(): void {
  const { setFlagsFromString } = loadBuiltinModule('v8')
  // `gc` appears only in contexts that are created while the flag is set.
  setFlagsFromString('--expose-gc')
  const gc = loadBuiltinModule('vm').runInNewContext('globalThis.gc')
  setFlagsFromString('--no-expose-gc')
  gc?.({ type: 'major', flavor: 'last-resort' })
  setFlagsFromString('--semi-space-growth-factor=1')
}
