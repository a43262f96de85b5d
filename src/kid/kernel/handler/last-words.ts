/**
 * Hooks that run just before a kid exits, for features that must send a final message to the
 * parent.
 */

import { lastWordsOfKid } from './shared-names.js'

/** Functions that are awaited after `teardown`, while messages can still be sent. */
export type LastWords = Set<() => unknown>

/** Registers an exit hook on a kid. */
export function atTheEndOf(kid: object, say: () => unknown): void {
  ;(kid as { [lastWordsOfKid]?: LastWords })[lastWordsOfKid]?.add(say)
}
