/** Clients that connect from a chosen loopback address, and stay. */

import type { Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import type { Test } from 'tap'
import { waitUntil, withTimeout } from '../harness/processes.js'
import { connectTo, resolveEndpoint } from './tcp.js'

interface VisitOptions {
  /** Sent first, before any TLS. */
  readonly send?: string
  readonly isTls?: boolean
}

export class Visits {
  readonly #target: Parameters<typeof resolveEndpoint>[0]
  readonly #sockets: Socket[] = []

  constructor(t: Test, target: Parameters<typeof resolveEndpoint>[0]) {
    this.#target = target
    t.teardown(() => this.closeAll())
  }

  /** Whether the server sends anything before it closes the connection. */
  isServed(
    localAddress?: string,
    { send = '', isTls = false }: VisitOptions = {},
  ): Promise<boolean> {
    const plain = connectTo(resolveEndpoint(this.#target), localAddress ? { localAddress } : {})
    this.#sockets.push(plain)
    const outcome = new Promise<boolean>((resolve) => {
      const watch = (socket: Socket) => socket.on('data', () => resolve(true)).on('error', () => {})
      plain.on('error', () => {}).on('close', () => resolve(false))
      plain.write(send, (error) => {
        if (error || plain.destroyed) return
        watch(isTls ? connectTls({ socket: plain, rejectUnauthorized: false }) : plain)
      })
    })
    return withTimeout(outcome, 'a greeting or a close')
  }

  /** Opens `count` connections at once, and returns how many are served. */
  async countServed(count: number, localAddress?: string, options?: VisitOptions): Promise<number> {
    const visits = Array.from({ length: count }, () => this.isServed(localAddress, options))
    return (await Promise.all(visits)).filter(Boolean).length
  }

  /** Connects until it is served: a kid notices the end of an earlier connection a moment later. */
  waitUntilServed(localAddress?: string, options?: VisitOptions): Promise<void> {
    return waitUntil(() => this.isServed(localAddress, options), 'a connection to be served')
  }

  closeAll(): void {
    for (const socket of this.#sockets.splice(0)) socket.destroy()
  }
}
