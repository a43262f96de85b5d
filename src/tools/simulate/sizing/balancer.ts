/** Shares the clients among several simulated servers, as a balancer in front of them does. */

import { queuedInKids } from '../../../core/listeners/newest-first.js'
import { ClientShare, lookEvery } from '../../../features/admin/report/client-share.js'
import { randomFrom } from '../../herd/statistics/random.js'
import type { Request } from '../client.js'
import type { Server } from '../server.js'

/** By chance; in turn; to where the fewest connections are; or in turn, but a server that cannot keep up gets less. */
export const balances = ['random', 'round-robin', 'least-connections', 'agent'] as const
export type Balance = (typeof balances)[number]

/** How often, in milliseconds, servers are asked for their share: as in examples/hosts/haproxy.cfg. */
const askEvery = 500

interface Host {
  readonly server: Server
  readonly share: ClientShare
  weight: number
  /** How near its turn is. Those of all hosts make 0 together. */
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

  /** A client comes. Returns the function by which it hangs up; undefined if its server refuses it. */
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

  /** What the parent of each server does. */
  #look(): void {
    for (const { server, share } of this.#hosts) {
      const { state } = server.parent
      share.look(state, server.waiting + queuedInKids(state))
    }
    this.#hosts[0]?.server.clock.after(lookEvery, () => this.#look())
  }
}

/** Those with the fewest connections. */
function leastBusy(hosts: readonly Host[]): readonly Host[] {
  const open = hosts.map(openAt)
  const fewest = Math.min(...open)
  return hosts.filter((_, i) => open[i] === fewest)
}

/** How many connections a server has. */
function openAt({ server }: Host): number {
  let open = server.waiting
  for (const { connections } of server.kids.values()) open += connections.size
  return open
}
