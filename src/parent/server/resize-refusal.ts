/** Decides whether a pool can be resized at all, in any state of the server. Pure. */

import type { StateView } from '../../core/state-view.js'
import { doesAppFork } from '../../core/units/members.js'
import type { Options } from '../../options/registry.js'
import { oneCopyHint } from '../../options/single-copy.js'

/** Returns the message that refuses a resize, or undefined. */
export function findResizeRefusal(
  options: Options,
  state: StateView | undefined,
): string | undefined {
  if (state !== undefined && doesAppFork(state))
    return 'no resize: the app forks with node:cluster, so it decides the number of its workers'
  if (options.isSingleByDefault) return `no resize: ${oneCopyHint}`
  if (options.isSingle)
    return 'no resize: single allows only one copy of the app; to run more, replace it with --kids auto or --kids 4'
  return undefined
}
