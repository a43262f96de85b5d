/**
 * Terminates TLS in a kid for listeners with `?tls`. Connections of other listeners pass through
 * unchanged.
 */

import { closeSync, readFileSync } from 'node:fs'
import { tryStat } from '../../../common/directory.js'
import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import type { Certificates } from './certificates.js'
import { withTlsHandshake } from './kid/handshake.js'
import { createTlsServers } from './kid/server.js'

export function attach({ startupInfo }: KidProcess): KidFeature {
  const { settings } = startupInfo
  const fd = settings.certificatesFd as number
  // Read the keys and close the pipe before any user code runs.
  const certificates = JSON.parse(readFileSync(fd, 'latin1')) as Certificates
  closeSync(fd)
  // Up to Node.js 22, `require` resolves no symlink while the last stat without `bigint` was that
  // of a pipe or socket (nodejs/node#51142), as in readFileSync. `--permission` may deny '/'.
  if (tryStat('/') === undefined) tryStat('.')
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
