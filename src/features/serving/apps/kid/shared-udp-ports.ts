/** Lets all kids of an app bind the same UDP port. */

import { Socket } from 'node:dgram'

/** The private state of a `dgram.Socket`. Node.js reads `reuseAddr` from it at each bind. */
interface UdpState {
  reuseAddr: boolean | undefined
}

/** Returns undefined if this version of Node.js stores the state elsewhere. */
export function getUdpState(socket: Socket): UdpState | undefined {
  const symbols = Object.getOwnPropertySymbols(socket)
  const key = symbols.find(({ description }) => description === 'state symbol')
  return key === undefined ? undefined : Reflect.get(socket, key)
}

/**
 * Sets SO_REUSEADDR for a bind to a fixed port, unless the app has set `reuseAddr` itself.
 * Linux delivers datagrams to the socket that was bound last, so a reload moves them to a new kid.
 * A bind to port 0 must not have it: Linux could then pick the same port for two sockets, and one
 * would get the replies for both.
 */
export function shareFixedUdpPorts(): void {
  const explicit = new WeakMap<UdpState, boolean | undefined>()
  // Only recent versions of Node.js have `bindSync`.
  for (const name of ['bind', 'bindSync']) {
    const bind: unknown = Reflect.get(Socket.prototype, name)
    if (typeof bind !== 'function') continue
    Reflect.set(Socket.prototype, name, function (this: Socket, ...args: unknown[]) {
      const state = getUdpState(this)
      if (state !== undefined) {
        if (!explicit.has(state)) explicit.set(state, state.reuseAddr)
        state.reuseAddr = explicit.get(state) ?? isFixedPort(args[0])
      }
      return Reflect.apply(bind, this, args)
    })
  }
}

function isFixedPort(first: unknown): boolean {
  const isOptions = typeof first === 'object' && first !== null
  return Number(isOptions ? Reflect.get(first, 'port') : first) > 0
}
