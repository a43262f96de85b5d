/**
 * Terminates TLS in a kid for listeners with `?tls`. Connections of other listeners pass through
 * unchanged.
 */

import { closeSync, readFileSync } from 'node:fs'
import type { KidFeature } from '../../kid/life/feature.js'
import type { OwnKid } from '../../kid/life/own-kid.js'
import type { Certificates } from './certificates.js'
import { behindTls } from './kid/receive.js'
import { makeTlsServers } from './kid/server.js'

export function attach({ inheritance }: OwnKid): KidFeature {
  const { settings } = inheritance
  const fd = settings.certificatesFd as number
  // Read the keys and close the pipe before any user code runs.
  const certificates = JSON.parse(readFileSync(fd, 'latin1')) as Certificates
  closeSync(fd)
  return {
    receive: async (handler, spoken) => {
      const servers = makeTlsServers(certificates, settings.tlsClients, spoken?.protocols)
      const isHttp = spoken?.protocols !== undefined
      const secure = behindTls(servers, handler, isHttp, settings.handshakeTimeout)
      const listeners = new Set(settings.tlsListeners)
      return (socket, kid) => (listeners.has(kid.listener.number) ? secure : handler)(socket, kid)
    },
  }
}
