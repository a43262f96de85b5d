/** Loads a blocking handler module, which serves one connection at a time. */

import type { KidFeature, Serving } from '../../kid/life/feature.js'
import type { OwnKid } from '../../kid/life/own-kid.js'
import type { KidSettings } from '../../protocol/kid-settings.js'
import { functionOf, loadModule } from '../handlers/load.js'
import { parseTrusted } from '../proxy-protocol/trusted-networks.js'
import { limitsOf } from '../scgi/limits.js'
import { behindProxy } from './behind-proxy.js'
import { type BlockingHandler, oneByOne } from './one-by-one.js'
import { type BlockingProduce, blockingScgi } from './scgi.js'

export function attach({ inheritance }: OwnKid): KidFeature {
  return { serve: () => serveBlocking(inheritance.settings) }
}

async function serveBlocking(settings: KidSettings): Promise<Serving> {
  const { serves, proxyProtocol, trustedProxies } = settings
  const { path, protocol } = serves as Extract<typeof serves, { kind: 'handler' }>
  const module = await loadModule(path)
  const exported = functionOf(module, path)
  let handler = exported as BlockingHandler
  if (protocol === 'scgi') handler = blockingScgi(exported as BlockingProduce, limitsOf(settings))
  if (proxyProtocol === 'required') handler = behindProxy(handler, parseTrusted(trustedProxies))
  return { serve: oneByOne(handler), hooks: module }
}
