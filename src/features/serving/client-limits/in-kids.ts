/** Enforces `allowFrom` and `maxPerClient`, before TLS, the handler or the program. */

import type { KidFeature } from '../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { reportConnectionOutcome } from '../../../kid/runtime/connection-outcomes.js'
import type { Serve, ServedConnection } from '../../../kid/runtime/contract.js'
import { parseTrustedProxies } from '../../../options/trusted-networks.js'
import { closeAcceptedSocket, setCloseOnExec } from '../../../system/descriptors.js'
import { readPeerAddress } from '../../../system/sockets/connection-ends.js'
import { ConnectionLocks } from './kid/connection-locks.js'
import { ClientGate } from './kid/gate.js'
import { RefusalReporter } from './kid/refusal-reporter.js'

export function attach({ startupInfo, connections, notifications }: KidProcess): KidFeature {
  const { allowFrom, maxPerClient, clientLocksFd, proxyProtocol } = startupInfo.settings
  if (clientLocksFd !== undefined) setCloseOnExec(clientLocksFd)
  const refusals = new RefusalReporter(notifications)
  const gate = new ClientGate(
    allowFrom && parseTrustedProxies(allowFrom, 'allowFrom'),
    maxPerClient === undefined
      ? undefined
      : new ConnectionLocks(clientLocksFd as number, maxPerClient),
    refusals,
  )
  return {
    onHandlerLoaded() {
      if (proxyProtocol === 'off') connections.serve = withGate(connections.serve as Serve, gate)
      else connections.admitProxiedClient = gate.admit.bind(gate)
    },
    close: () => refusals.flush(),
  }
}

/** Checks the bare descriptor, so that a refusal costs no socket and no process. */
function withGate(serve: Serve, gate: ClientGate): Serve {
  return (fd, kid) => {
    const peer = readPeerAddress(fd)
    // A client that has reset its connection has no address, but its input can still be read.
    const isAdmitted = peer !== 'gone' && gate.admit(kid, peer.address, false)
    return isAdmitted ? serve(fd, kid) : refuseConnection(fd)
  }
}

function refuseConnection(fd: number): ServedConnection {
  return {
    start(events) {
      closeAcceptedSocket(fd)
      reportConnectionOutcome('abandoned')
      events.closed()
    },
    client: '',
    destroy() {},
  }
}
