/** The kid's side of the access log: logs the requests of all its servers. */

import type { KidFeature } from '../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../kid/lifecycle/kid-process.js'
import { requestObservers } from '../../kid/runtime/requests.js'
import { setCloseOnExec } from '../../system/descriptors.js'
import { serverObservers } from '../http/request-observers.js'
import { createAccessLog } from './kid/access-log.js'
import { AccessPipe } from './kid/access-pipe.js'
import { logRequests } from './kid/http.js'

export function attach(kid: KidProcess): KidFeature {
  const { settings } = kid.inheritance
  const fd = settings.accessFd as number
  setCloseOnExec(fd)
  const pipe = new AccessPipe(fd, (lost) =>
    kid.handle.log.warn(
      { lost },
      `${lost} lines of the access log were lost: the parent did not read them in time`,
    ),
  )
  const log = createAccessLog((line) => {
    // Requests before the kid is up do not come from clients.
    if (kid.isUp) pipe.write(line)
  }, settings)
  requestObservers.push(({ kid, id: _, forwardedFor, ...request }) => {
    const peer = { address: request.address, listener: kid.listener.address }
    const address =
      forwardedFor !== undefined && log.forwarded.isTrustedPeer(peer) ? forwardedFor : peer.address
    return (status, bytes) =>
      log.logRequest({ ...request, address, status, bytes, kid: kid.number, request: 1 })
  })
  serverObservers.push((server, isHttp) => {
    if (isHttp) logRequests(server, log)
    else {
      process.stderr.write(
        'accessLog has no lines for a server of the program that speaks no HTTP\n',
      )
    }
  })
  process.once('exit', () => pipe.end())
  return { finish: (timeoutMs) => pipe.waitUntilFlushed(timeoutMs) }
}
