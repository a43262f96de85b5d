/** A relay that gives a loopback connection the round trip of a distant client. */

import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { connectTo, type Endpoint } from './tcp.js'

/** Delays data and closes, but not the TCP handshake or ACKs. */
export async function openDelayedLink(target: Endpoint, roundTripMs: number) {
  const sockets = new Set<Socket>()
  const later = (action: () => void) => setTimeout(action, roundTripMs / 2)
  function forward(from: Socket, to: Socket) {
    sockets.add(from.setNoDelay())
    from.allowHalfOpen = true
    from.on('data', (chunk) => later(() => to.write(chunk)))
    from.on('end', () => later(() => to.end()))
    from.on('error', () => later(() => to.destroy()))
  }
  const server = createServer((client) => {
    const upstream = connectTo(target)
    forward(client, upstream)
    forward(upstream, client)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close() {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}
