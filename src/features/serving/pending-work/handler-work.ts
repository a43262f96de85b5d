/** Tracks the pending work of a handler module, as for an app. */

import type { KidService } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { addressOfDescriptor } from '../../../system/sockets/socket-name.js'
import { PendingWork } from './work.js'

/** Starts to track before `loadHandler`, because an import may open connections already. */
export async function withPendingWork(
  kid: KidProcess,
  loadHandler: () => Promise<KidService>,
): Promise<KidService> {
  const { settings, listeners } = kid.startupInfo
  if (settings.waitForWork === 'off') return loadHandler()
  const addresses = listeners.map(({ fd }) => addressOfDescriptor(fd))
  const ports = addresses.flatMap((address) => ('port' in address ? address.port : []))
  const work = new PendingWork(kid, new Set(ports))
  const service = await loadHandler()
  // The requests of a warm-up come before the kid is up, and are no clients.
  let awaitsFirstClient = false
  return {
    ...service,
    serve: (fd, handle) => {
      if (awaitsFirstClient) work.onFirstClient()
      awaitsFirstClient = false
      return service.serve(fd, handle)
    },
    onKidUp: () => {
      awaitsFirstClient = true
      work.onKidUp()
    },
    isWorking: () => work.isWorking(),
    pendingWork: () => (kid.isUp ? work : undefined),
  }
}
