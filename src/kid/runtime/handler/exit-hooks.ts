/**
 * Hooks that run just before a kid exits, for features that must send a final message to the
 * parent.
 */

import { exitHooksKey } from './shared-symbols.js'

/** Functions that are awaited after `teardown`, while messages can still be sent. */
export type ExitHooks = Set<() => unknown>

/** Registers an exit hook on a kid. */
export function addExitHook(kid: object, hook: () => unknown): void {
  ;(kid as { [exitHooksKey]?: ExitHooks })[exitHooksKey]?.add(hook)
}
