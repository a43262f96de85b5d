/** Makes the first requests of a kid fast, before it is up. Only with the option preload. */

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

/** How long to answer requests, in milliseconds. Then V8 has compiled what they need most. */
const warmFor = 300
/** And how many at most. */
const most = 5_000

export function attach({ parts }: OwnKid): KidFeature {
  return { warm: (service) => warmUp(service, parts) }
}

/**
 * Answers the requests that the handler module names, and runs its hook `warm`. If that fails or takes too long, the kid
 * serves all the same, and its log says why. Never rejects.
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
    // The other half is for loading the handler and for the other hooks.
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

/** Rejects with an error that nobody catches, which would end the kid: what requests need may come only with `setup`. */
async function crash(signal: AbortSignal): Promise<never> {
  const [error] = await once(process, 'uncaughtException', { signal })
  throw error
}

/**
 * The `kid` of these requests. As long as the kid is warmed, it can only log: what the requests do must neither end the kid
 * nor reach others. An app may keep it, so afterwards it can do everything.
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

/** Answers them in turn. Each has a connection of its own. Throws if one gets no answer. */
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
