/** Notices when a program tests by a connection whether one of the server's own ports is in use. */

import { Socket } from 'node:net'

/** A `listen(0)` this long after a probe is no longer its consequence. */
const maxProbeAgeMs = 2_000

/*
 * Some programs, such as `serve`, connect to their port first, and listen on port 0 if that works.
 * In every kid but the first it does work, because the parent holds the port for this very program.
 */
export class PortProbes {
  #last: { readonly port: number; readonly socket: Socket; readonly at: number } | undefined

  /** Wraps `connect()`: Node.js 20 publishes only the sockets of `net.connect()` on a channel. */
  constructor(unclaimedPorts: () => readonly number[]) {
    const probes = this
    function onConnect(this: Socket): void {
      const { localAddress, remoteAddress = '', remotePort: port } = this
      const isLocal = remoteAddress === localAddress || /^(::ffff:)?127\./.test(remoteAddress)
      if (port === undefined || !isLocal || !unclaimedPorts().includes(port)) return
      probes.#last = { port, socket: this, at: performance.now() }
    }
    const { connect } = Socket.prototype
    Socket.prototype.connect = function (this: Socket, ...args: unknown[]) {
      // Before the program's own listener, which may destroy the socket and call `listen()`.
      this.off('connect', onConnect)
      if (unclaimedPorts().length > 0) this.prependOnceListener('connect', onConnect)
      return Reflect.apply(connect, this, args)
    }
  }

  /** The port that was just found in use, once. A connection that has sent data was no probe. */
  takePort(): number | undefined {
    const last = this.#last
    this.#last = undefined
    if (last === undefined || last.socket.bytesWritten > 0) return undefined
    return performance.now() - last.at < maxProbeAgeMs ? last.port : undefined
  }
}
