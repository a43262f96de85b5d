/**
 * Reads PROXY protocol headers. A connection with a missing or invalid header never reaches the
 * handler.
 */

import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { bindToOwnContext } from '../../../kid/runtime/handler/fresh-context.js'
import { parseTrustedProxies } from '../../../options/trusted-networks.js'
import type { ConnectionSocket } from '../sockets/connection-socket.js'
import { hasProxiedAddresses, receiveProxyHeader } from './receive.js'

export function attach({ startupInfo, connections }: KidProcess): KidFeature {
  const trustedProxies = parseTrustedProxies(startupInfo.settings.trustedProxies)
  return {
    wrapHandler: async (handler) => async (socket, kid) => {
      const boundHandler = bindToOwnContext(handler)
      const outcome = await receiveProxyHeader(socket, trustedProxies)
      // Any client can cause this, so log it at debug level only.
      if (outcome !== 'ok') kid.log.debug({ event: 'preforkd.proxy_protocol.refused' }, outcome)
      else if (
        connections.admitProxiedClient(kid, socket.remoteAddress, !hasProxiedAddresses(socket))
      )
        return void (await boundHandler(socket, kid))
      ;(socket as ConnectionSocket).wasRefused = true
      socket.destroy()
    },
  }
}
