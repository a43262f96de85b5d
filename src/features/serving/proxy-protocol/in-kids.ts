/**
 * Reads PROXY protocol headers. A connection with a missing or invalid header never reaches the
 * handler.
 */

import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { parseTrustedProxies } from '../../../options/trusted-networks.js'
import { receiveProxyHeader } from './receive.js'

export function attach({ startupInfo }: KidProcess): KidFeature {
  const trustedProxies = parseTrustedProxies(startupInfo.settings.trustedProxies)
  return {
    wrapHandler: async (handler) => async (socket, kid) => {
      const outcome = await receiveProxyHeader(socket, trustedProxies)
      if (outcome === 'ok') await handler(socket, kid)
      // Any client can cause this, so log it at debug level only.
      else kid.log.debug({ event: 'preforkd.proxy_protocol.refused' }, outcome)
    },
  }
}
