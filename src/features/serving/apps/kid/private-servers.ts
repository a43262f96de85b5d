/** Tracks the servers that Node.js has opened for one kid. The parent cannot see their clients. */

import type { Server } from 'node:net'
import { LiveMap } from '../../pending-work/live-map.js'

/** A closed server stays while it has clients: an FTP data port closes after its first. */
const servers = new LiveMap<Server, true>((server) => !server.listening && !hasClients(server))

/** Call it for each `listen()` that is left to Node.js. */
export function trackPrivateServer(server: Server): void {
  // The listener of a failed attempt is still there.
  server.off('listening', onListening).once('listening', onListening)
}

/** Whether any of these servers has an open connection. */
export function hasPrivateClients(): boolean {
  return servers.list().some(([server]) => hasClients(server))
}

function onListening(this: Server): void {
  servers.set(this, true)
}

/** `getConnections()` is asynchronous, and waits for each child process that was sent a socket. */
function hasClients(server: Server): boolean {
  return Reflect.get(server, '_connections') > 0
}
