/** Tracks the pending work of a handler module, as for an app. */

import { Socket } from 'node:net'
import type { KidService } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { addressOfDescriptor } from '../../../system/sockets/socket-name.js'
import { findReferencedHandles } from './handles.js'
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
  const work = new PendingWork(kid, () => new Set([...ports, ...listOwnServerPorts()]))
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

/** A server of the handler's own, as for metrics, has written last to each of its idle clients. */
function listOwnServerPorts(): number[] {
  return [...findReferencedHandles()].flatMap((each) =>
    each instanceof Socket && Reflect.get(each, 'server') ? (each.localPort ?? []) : [],
  )
}
