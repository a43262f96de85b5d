/**
 * Socket activation: uses listeners that another program has opened, as systemd does for a socket
 * unit.
 */

import type { SocketActivation } from '../../../../parent/loop/features.js'
import { type InheritedSocket, parseInheritedSockets, takeInheritedSockets } from './environment.js'
import { adoptSockets } from './system/adopt.js'

/** `sockets` defaults to the sockets listed in the environment. */
export const socketActivation = (sockets?: readonly InheritedSocket[]): SocketActivation => ({
  get hasActivatedSockets() {
    return parseInheritedSockets(process.env, process.pid).length > 0
  },
  adoptSockets: (addresses) =>
    adoptSockets(addresses, sockets ?? takeInheritedSockets(process.env)),
})
