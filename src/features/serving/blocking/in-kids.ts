/** Loads a blocking handler module, which serves one connection at a time. */

import { performance } from 'node:perf_hooks'
import type { KidFeature, KidService } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { type AdmitClient, slotOf } from '../../../kid/runtime/contract.js'
import { runInFreshContext } from '../../../kid/runtime/handler/fresh-context.js'
import { parseTrustedProxies } from '../../../options/trusted-networks.js'
import type { KidSettings } from '../../../protocol/kid-settings.js'
import { loadModule, requireDefaultFunction } from '../handlers/load.js'
import { withPendingWork } from '../pending-work/handler-work.js'
import { scgiLimitsFromSettings } from '../scgi/limits.js'
import { withProxyHeader } from './proxy-protocol.js'
import { type BlockingProduce, createBlockingScgiHandler } from './scgi.js'
import { type BlockingHandler, serveSequentially } from './serve-sequentially.js'

/** How often a handler that reads or waits looks for the parent's `leave`. */
const leavePollIntervalMs = 50

export function attach(kid: KidProcess): KidFeature {
  const admit: AdmitClient = (...args) => kid.connections.admitProxiedClient(...args)
  const loadHandler = () => serveBlocking(kid.startupInfo.settings, createLeavePoll(kid), admit)
  return { serve: () => withPendingWork(kid, loadHandler) }
}

/** Aborts `kid.signal` although the event loop is blocked. The drain follows after the handler. */
function createLeavePoll(kid: KidProcess): () => void {
  let nextPollAt = 0
  return () => {
    const now = performance.now()
    if (now < nextPollAt) return
    nextPollAt = now + leavePollIntervalMs
    runInFreshContext(() => {
      if (kid.loop.pollForLeave()) kid.stopAccepting()
    })
  }
}

function withSocketTimeout(handler: BlockingHandler, timeoutMs: number): BlockingHandler {
  return (connection, kid) => {
    connection.socketTimeout = { timeoutMs, onExpired: () => slotOf(kid)?.markCut() }
    return handler(connection, kid)
  }
}

async function serveBlocking(
  settings: KidSettings,
  onBlocking: () => void,
  admit: AdmitClient,
): Promise<KidService> {
  const { serves, proxyProtocol, trustedProxies, socketTimeout } = settings
  const { path, protocol } = serves as Extract<typeof serves, { kind: 'handler' }>
  const module = await loadModule(path)
  const exported = requireDefaultFunction(module, path)
  let handler = exported as BlockingHandler
  if (protocol === 'scgi')
    handler = createBlockingScgiHandler(
      exported as BlockingProduce,
      scgiLimitsFromSettings(settings),
    )
  if (socketTimeout !== undefined) handler = withSocketTimeout(handler, socketTimeout)
  if (proxyProtocol === 'required')
    handler = withProxyHeader(handler, parseTrustedProxies(trustedProxies), admit)
  const serve = serveSequentially(handler, {
    // In SCGI, a normal close means that the response is complete.
    resetsOnFailure: protocol === 'scgi' || settings.resetOnFailure === 'on',
    isLateFinGone: protocol === 'scgi',
    onBlocking,
    tcpKeepAlive: settings.tcpKeepAlive,
  })
  return { serve, hooks: module }
}
