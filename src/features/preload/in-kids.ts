/**
 * Warms up a kid before it reports ready, so that its first requests are fast (option `preload`).
 */

import { once } from 'node:events'
import { Socket } from 'node:net'
import { addAbortSignal } from 'node:stream'
import pTimeout from 'p-timeout'
import { reasonOf } from '../../errors.js'
import type { Kid } from '../../kid/kernel/handler/handler.js'
import { type HandleParts, KidHandle } from '../../kid/kernel/loop/kid-handle.js'
import type { KidFeature, Serving } from '../../kid/life/feature.js'
import type { OwnKid } from '../../kid/life/own-kid.js'
import type { KidSettings } from '../../protocol/kid-settings.js'
import { openSocketPair } from '../../system/descriptors.js'

/** How long to send warm-up requests. By then V8 has compiled the hot code. */
const warmFor = 300
const most = 5_000

export function attach({ parts }: OwnKid): KidFeature {
  return { warm: (service) => warmUp(service, parts) }
}

/**
 * Sends the module's `warmRequests` and runs its `warm` hook. On failure or timeout, logs a warning
 * and lets the kid start anyway. Never rejects.
 */
async function warmUp({ serve, hooks }: Serving, parts: HandleParts): Promise<void> {
  const { warm, warmRequests = [] } = hooks ?? {}
  const { settings } = parts.inheritance
  const over = new AbortController()
  const kid = kidOfRequests(parts, over.signal)
  const run = async () => {
    if (warmRequests.length > 0) {
      if (!speaksHttp(settings)) throw new Error('warmRequests requires protocol http')
      await answerRequests(serve, warmRequests, kid, over.signal)
    }
    await warm?.(kid)
  }
  try {
    // The other half is left for loading the handler and for the other hooks.
    await pTimeout(Promise.race([run(), crash(over.signal)]), {
      milliseconds: settings.readyTimeout / 2,
      message: 'warming up the handler took longer than half of readyTimeout',
    })
  } catch (err) {
    kid.log.warn({ err }, `its first requests may be slow: ${reasonOf(err)}`)
  } finally {
    over.abort()
  }
}

function speaksHttp({ serves }: KidSettings): boolean {
  return serves.kind === 'handler' && serves.protocol === 'http'
}

/**
 * Rejects on an uncaught exception, which would otherwise end the kid. Warm-up requests may fail
 * because `setup` has not run yet.
 */
async function crash(signal: AbortSignal): Promise<never> {
  const [error] = await once(process, 'uncaughtException', { signal })
  throw error
}

/**
 * The `kid` object for warm-up requests. During warm-up it can only log, so that these requests
 * cannot stop the kid or affect other processes. Afterwards it works normally, because the app may
 * keep it.
 */
function kidOfRequests(parts: HandleParts, over: AbortSignal): Kid {
  const refuseIfWarmed = (what: string) => {
    if (over.aborted) return
    throw new Error(`a kid cannot ${what} during warm-up: do it in afterFork or setup`)
  }
  const later =
    <Given extends unknown[]>(what: string, act: (...given: Given) => void) =>
    (...given: Given) => {
      refuseIfWarmed(what)
      act(...given)
    }
  return new KidHandle({
    ...parts,
    shutdown: later('stop the server', parts.shutdown),
    recycle: later('recycle', parts.recycle),
    detach: later('detach a connection', parts.detach),
    refuseIfWarmed,
  })
}

/**
 * Sends the requests in rotation, each over its own socket pair. Throws if one gets no response.
 */
async function answerRequests(
  serve: Serving['serve'],
  requests: readonly string[],
  kid: Kid,
  signal: AbortSignal,
): Promise<void> {
  const until = performance.now() + warmFor
  for (let i = 0; i < most && performance.now() < until; i++) {
    const [ours, theirs] = openSocketPair()
    const held = serve(theirs, kid)
    const closed = new Promise<void>((resolve) => {
      held.start({ complete: () => {}, clientGone: () => {}, closed: resolve })
    })
    const client = addAbortSignal(signal, new Socket({ fd: ours }))
    client.resume()
    const request = requests[i % requests.length]
    client.write(`${request} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`)
    await Promise.all([once(client, 'close'), closed])
    if (client.bytesRead === 0) throw new Error(`${request} got no response`)
  }
}
