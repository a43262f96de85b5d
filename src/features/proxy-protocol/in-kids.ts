/**
 * Reads PROXY protocol headers. A connection with a missing or invalid header never reaches the
 * handler.
 */

import type { KidFeature } from '../../kid/life/feature.js'
import type { OwnKid } from '../../kid/life/own-kid.js'
import { receiveProxyHeader } from './receive.js'
import { parseTrusted } from './trusted-networks.js'

export function attach({ inheritance }: OwnKid): KidFeature {
  const trusted = parseTrusted(inheritance.settings.trustedProxies)
  return {
    receive: async (handler) => async (socket, kid) => {
      const outcome = await receiveProxyHeader(socket, trusted)
      if (outcome === 'ok') await handler(socket, kid)
      // Any client can cause this, so log it at debug level only.
      else kid.log.debug(outcome)
    },
  }
}
