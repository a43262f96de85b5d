/** A simulated load balancer that distributes clients over several simulated servers. */

import { queuedInKids } from '../../../core/listeners/newest-first.js'
import { ClientShare, lookEvery } from '../../../features/admin/report/client-share.js'
import { randomFrom } from '../../herd/statistics/random.js'
import type { Request } from '../client.js'
import type { Server } from '../server.js'

/**
 * The balancing algorithms. `agent` is weighted round-robin, in which an overloaded server lowers
 * its weight, as with HAProxy's agent check.
 */
export const balances = ['random', 'round-robin', 'least-connections', 'agent'] as const
export type Balance = (typeof balances)[number]

/** The interval of the agent check, as in examples/hosts/haproxy.cfg. */
const askEvery = 500

interface Host {
  readonly server: Server
  readonly share: ClientShare
  weight: number
  /** The current weight in smooth weighted round-robin. The credits of all hosts sum to 0. */
  turn: number
}

export class Balancer {
  readonly #hosts: readonly Host[]
  readonly #balance: Balance
  readonly #random = randomFrom(1)

  constructor(servers: readonly Server[], balance: Balance) {
    this.#hosts = servers.map((server) => ({
      ...{ server, weight: 1, turn: 0 },
      share: new ClientShare(),
    }))
    this.#balance = balance
    if (balance !== 'agent') return
    this.#look()
    this.#ask()
  }

  /**
   * Routes a new client. Returns a function that disconnects it, or undefined if the server refuses
   * it.
   */
  connect(request: Request): (() => void) | undefined {
    const { server } = this.#next()
    const client = server.connect(0, [request])
    return client && (() => server.hangUp(client))
  }

  #next(): Host {
    const hosts = this.#hosts
    if (this.#balance === 'random') {
      return hosts[Math.floor(this.#random() * hosts.length)] as Host
    }
    const all = hosts.reduce((sum, { weight }) => sum + weight, 0)
    for (const host of hosts) host.turn += host.weight
    const able = this.#balance === 'least-connections' ? leastBusy(hosts) : hosts
    const next = able.reduce((first, host) => (host.turn > first.turn ? host : first))
    next.turn -= all
    return next
  }

  #ask(): void {
    for (const host of this.#hosts) host.weight = host.share.percent
    this.#hosts[0]?.server.clock.after(askEvery, () => this.#ask())
  }

  /** Updates each server's weight, as its parent would. */
  #look(): void {
    for (const { server, share } of this.#hosts) {
      const { state } = server.parent
      share.look(state, server.waiting + queuedInKids(state))
    }
    this.#hosts[0]?.server.clock.after(lookEvery, () => this.#look())
  }
}

/** The hosts with the fewest connections. */
function leastBusy(hosts: readonly Host[]): readonly Host[] {
  const open = hosts.map(openAt)
  const fewest = Math.min(...open)
  return hosts.filter((_, i) => open[i] === fewest)
}

/** The number of connections that a server has, including its backlog. */
function openAt({ server }: Host): number {
  let open = server.waiting
  for (const { connections } of server.kids.values()) open += connections.size
  return open
}
