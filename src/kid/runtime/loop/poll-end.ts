/**
 * Starts a client's code where Node.js would: in the poll phase. Its immediates and the pending
 * `close` events then precede all further input. From a timer, an immediate or a `close` event, the
 * next poll would overtake them.
 */

import { openPollEndHook } from '../../../system/poll-end.js'
import { runInFreshContext, runOnEmptyStack } from '../handler/fresh-context.js'

const pendingWork: (() => void)[] = []
let requestCall: (() => void) | undefined

/**
 * Runs `work` at the end of the poll phase that is running, or else of the next one: on an empty
 * stack, in a fresh context, and before the immediates. Other I/O callbacks may come first.
 */
export function runAtPollEnd(work: () => void): void {
  pendingWork.push(work)
  if (requestCall !== undefined) requestCall()
  // The hook would keep the context of the client whose code opens it.
  else runOnEmptyStack(openAndRequestCall)
}

function openAndRequestCall(): void {
  requestCall ??= openPollEndHook(() => runInFreshContext(pendingWork.shift() as () => void))
  requestCall()
}
