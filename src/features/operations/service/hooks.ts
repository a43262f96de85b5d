/** Hooks: event callbacks from the configuration, which a reload may replace. */

import { AsyncLocalStorage } from 'node:async_hooks'
import type { EventEmitter } from 'node:events'
import pTimeout from 'p-timeout'
import type { EventLogger } from '../../../common/log-events.js'
import type { Hooks } from '../../../options/registry.js'
import type { ParentFeature } from '../../../parent/loop/features.js'
import { logError } from '../../../parent/reporting/error-logging.js'
import type { ServerView } from '../../../parent/server/server-view.js'

/** How long a stopped server waits for its hooks, which may be reporting why it has stopped. */
const pendingHooksTimeoutMs = 5_000

/** The name of the hook that has started the current callback. Only the command needs it. */
let runningHookName: AsyncLocalStorage<string> | undefined

/**
 * Logs the errors that code from the configuration file leaves unhandled, which would end the
 * process: any rejection, and an exception in a timer or a request that a hook has started. Other
 * uncaught exceptions stay fatal. This affects the whole process, so the library does not call it.
 */
export function logUncaughtHookErrors(log: EventLogger): void {
  runningHookName = new AsyncLocalStorage()
  process.on('unhandledRejection', (err) =>
    logError(log, 'parent.unhandled_rejection', 'unhandled rejection in the parent', err),
  )
  // A permanent listener would have to throw other errors again, which changes the exit code to 7.
  process.on('uncaughtExceptionMonitor', () => {
    const name = runningHookName?.getStore()
    if (name === undefined) return
    process.once('uncaughtException', (err) =>
      logError(log, 'parent.hook_failed', `hook ${name} failed`, err),
    )
  })
}

export function createHooksFeature(server: ServerView): ParentFeature {
  const pendingCalls = new Set<Promise<void>>()
  const attach = () => attachHooks(server, server.options.hooks, server.log, pendingCalls)
  let detach = attach()
  return {
    onReloadEnded(hasSucceeded) {
      if (!hasSucceeded) return
      detach()
      detach = attach()
    },
    async close() {
      if (pendingCalls.size === 0) return
      await pTimeout(Promise.all(pendingCalls), {
        milliseconds: pendingHooksTimeoutMs,
        message: false,
      })
    },
  }
}

/**
 * Registers each hook on its event: `onReady` on `ready`, and so on. If a hook throws or rejects,
 * the error is only logged. A call is in `pendingCalls` until it has settled. Returns a function
 * that removes the hooks, for a reload that changes them.
 */
export function attachHooks(
  emitter: EventEmitter,
  hooks: Hooks,
  log: EventLogger,
  pendingCalls = new Set<Promise<void>>(),
): () => void {
  const attachedListeners: [event: string, listener: (payload?: unknown) => void][] = []
  for (const [name, hook] of Object.entries(hooks) as [string, (payload?: unknown) => unknown][]) {
    const callHook = async (payload?: unknown) => {
      try {
        await (runningHookName === undefined
          ? hook(payload)
          : runningHookName.run(name, hook, payload))
      } catch (err) {
        logError(log, 'parent.hook_failed', `hook ${name} failed`, err)
      }
    }
    const listener = (payload?: unknown) => {
      const call: Promise<void> = callHook(payload).then(() => void pendingCalls.delete(call))
      pendingCalls.add(call)
    }
    const event = name.slice('on'.length).toLowerCase()
    emitter.on(event, listener)
    attachedListeners.push([event, listener])
  }
  return () => {
    for (const [event, listener] of attachedListeners) emitter.off(event, listener)
  }
}
