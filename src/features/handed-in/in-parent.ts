/**
 * Socket activation: uses listeners that another program has opened, as systemd does for a socket
 * unit.
 */

import type { Attached } from '../../parent/loop/attached.js'
import { attachToServers } from '../../parent/server/preforker.js'
import { type HandedSocket, parseHanded, takeHanded } from './handed.js'
import { adoptAll } from './system/adopt.js'

/** `sockets` defaults to the sockets listed in the environment. */
export const handedIn = (sockets?: readonly HandedSocket[]): Attached => ({
  get areHanded() {
    return parseHanded(process.env, process.pid).length > 0
  },
  adopt: (addresses) => adoptAll(addresses, sockets ?? takeHanded(process.env)),
})

attachToServers(() => handedIn())
