/**
 * Reads PROXY protocol headers. A connection with a missing or invalid header never reaches the
 * handler.
 */

import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { bindToOwnContext } from '../../../kid/runtime/handler/fresh-context.js'
import { parseTrustedProxies } from '../../../options/trusted-networks.js'
import type { ConnectionSocket } from '../sockets/connection-socket.js'
import { RefusalNotice } from '../sockets/refusal-notice.js'
import { hasProxiedAddresses, receiveProxyHeader } from './receive.js'

export function attach({ startupInfo, connections }: KidProcess): KidFeature {
  const trustedProxies = parseTrustedProxies(startupInfo.settings.trustedProxies)
  const notice = new RefusalNotice()
  return {
    wrapHandler: async (handler) => async (socket, kid) => {
      const boundHandler = bindToOwnContext(handler)
      const outcome = await receiveProxyHeader(socket, trustedProxies)
      if (outcome === 'ok') {
        notice.hasAccepted = true
        if (connections.admitProxiedClient(kid, socket.remoteAddress, !hasProxiedAddresses(socket)))
          return void (await boundHandler(socket, kid))
      } else {
        const event = 'preforkd.proxy_protocol.refused'
        kid.log.debug({ event }, outcome.message)
        if (!outcome.mayBeHealthCheck) notice.countRefusal(kid, event, outcome.message)
      }
      ;(socket as ConnectionSocket).wasRefused = true
      socket.destroy()
    },
  }
}
