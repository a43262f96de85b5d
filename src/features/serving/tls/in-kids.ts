/**
 * Terminates TLS in a kid for listeners with `?tls`. Connections of other listeners pass through
 * unchanged.
 */

import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { readStartupPipe } from '../../../kid/lifecycle/startup-pipe.js'
import type { Certificates } from './certificates.js'
import { withTlsHandshake } from './kid/handshake.js'
import { createTlsServers } from './kid/server.js'

export function attach({ startupInfo }: KidProcess): KidFeature {
  const { settings } = startupInfo
  const certificates = readStartupPipe(settings.certificatesFd as number) as Certificates
  return {
    wrapHandler: async (handler, protocolHandler) => {
      const servers = createTlsServers(
        certificates,
        settings.tlsClients,
        protocolHandler?.alpnProtocols,
      )
      const isHttp = protocolHandler?.alpnProtocols !== undefined
      const tlsHandler = withTlsHandshake(servers, handler, isHttp, settings.handshakeTimeout)
      const listeners = new Set(settings.tlsListeners)
      return (socket, kid) =>
        (listeners.has(kid.listener.number) ? tlsHandler : handler)(socket, kid)
    },
  }
}
