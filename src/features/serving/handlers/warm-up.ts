/**
 * Warms up a kid before it reports ready, so that its first requests are fast (option `preload`).
 */

import { once } from 'node:events'
import { Socket } from 'node:net'
import { addAbortSignal } from 'node:stream'
import pTimeout from 'p-timeout'
import { firstLineOfError } from '../../../common/errors.js'
import type { KidFeature, KidService } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { keepsErrorsKey } from '../../../kid/runtime/handler/shared-symbols.js'
import { KidHandle, type KidHandleDependencies } from '../../../kid/runtime/loop/kid-handle.js'
import type { KidSettings } from '../../../protocol/kid-settings.js'
import { openSocketPair } from '../../../system/descriptors.js'

/** How long to send warm-up requests. By then V8 has compiled the hot code. */
const warmUpMs = 300
const maxWarmUpRequests = 5_000

export function attach({ handleDependencies }: KidProcess): KidFeature {
  return { warmUp: (service) => warmUp(service, handleDependencies) }
}

/**
 * Sends the module's `warmRequests` and runs its `warm` hook. On failure or timeout, logs a warning
 * and lets the kid start anyway. Never rejects.
 */
async function warmUp({ serve, hooks }: KidService, parts: KidHandleDependencies): Promise<void> {
  const { warm, warmRequests = [] } = hooks ?? {}
  const { settings } = parts.startupInfo
  const finishController = new AbortController()
  const kid = createWarmUpKid(parts, finishController.signal)
  const runWarmUp = async () => {
    if (warmRequests.length > 0) {
      if (!isHttpHandler(settings)) throw new Error('warmRequests requires protocol http')
      await sendWarmUpRequests(serve, warmRequests, kid, finishController.signal)
    }
    await warm?.(kid)
  }
  try {
    // The other half is left for loading the handler and for the other hooks.
    await pTimeout(Promise.race([runWarmUp(), rejectOnUncaught(finishController.signal)]), {
      milliseconds: settings.readyTimeout / 2,
      message: 'warming up the handler took longer than half of readyTimeout',
    })
  } catch (err) {
    kid.log.warn(
      { event: 'preforkd.handler.warm_up_failed', err },
      `the warm-up failed, so the first requests may be slow: ${firstLineOfError(err)}`,
    )
  } finally {
    finishController.abort()
  }
}

function isHttpHandler({ serves }: KidSettings): boolean {
  return serves.kind === 'handler' && serves.protocol === 'http'
}

/**
 * Rejects on an uncaught exception, which would otherwise end the kid. Warm-up requests may fail
 * because `setup` has not run yet.
 */
async function rejectOnUncaught(signal: AbortSignal): Promise<never> {
  const [error] = await once(process, 'uncaughtException', { signal })
  throw error
}

/**
 * The `kid` object for warm-up requests. During warm-up it can only log, so that these requests
 * cannot stop the kid or affect other processes. Afterwards it works normally, because the app may
 * keep it.
 */
function createWarmUpKid(parts: KidHandleDependencies, finishSignal: AbortSignal): Kid {
  const throwDuringWarmUp = (action: string) => {
    if (finishSignal.aborted) return
    throw new Error(`a kid cannot ${action} during warm-up: do it in afterFork or setup`)
  }
  const afterWarmUp =
    <Args extends unknown[]>(action: string, call: (...args: Args) => void) =>
    (...args: Args) => {
      throwDuringWarmUp(action)
      call(...args)
    }
  const kid = new KidHandle({
    ...parts,
    shutdown: afterWarmUp('stop the server', parts.shutdown),
    recycle: afterWarmUp('recycle', parts.recycle),
    detach: afterWarmUp('detach a connection', parts.detach),
    throwDuringWarmUp,
  })
  // These requests may fail because `setup` has not run yet, and a listener might exit.
  return Object.assign(kid, { [keepsErrorsKey]: true })
}

/**
 * Sends the requests in rotation, each over its own socket pair. Throws if one gets no response.
 */
async function sendWarmUpRequests(
  serve: KidService['serve'],
  requests: readonly string[],
  kid: Kid,
  signal: AbortSignal,
): Promise<void> {
  const deadline = performance.now() + warmUpMs
  for (let i = 0; i < maxWarmUpRequests && performance.now() < deadline; i++) {
    const [clientFd, serverFd] = openSocketPair()
    const connection = serve(serverFd, kid)
    const closePromise = new Promise<void>((resolve) => {
      connection.start({ complete: () => {}, clientGone: () => {}, closed: resolve })
    })
    const client = addAbortSignal(signal, new Socket({ fd: clientFd }))
    client.resume()
    const request = requests[i % requests.length]
    client.write(`${request} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`)
    await Promise.all([once(client, 'close'), closePromise])
    if (client.bytesRead === 0) throw new Error(`${request} got no response`)
  }
}
