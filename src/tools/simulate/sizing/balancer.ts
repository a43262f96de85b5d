/** A simulated load balancer that distributes clients over several simulated servers. */

import { queuedInKids } from '../../../core/listeners/newest-first.js'
import {
  BalancerWeight,
  weightUpdateIntervalMs,
} from '../../../features/admin/report/balancer-weight.js'
import { seededRandom } from '../../herd/statistics/random.js'
import type { Request } from '../client.js'
import type { Server } from '../server.js'

/**
 * The balancing algorithms. `agent` is weighted round-robin, in which an overloaded server lowers
 * its weight, as with HAProxy's agent check.
 */
export const balanceAlgorithms = ['random', 'round-robin', 'least-connections', 'agent'] as const
export type BalanceAlgorithm = (typeof balanceAlgorithms)[number]

/** The interval of the agent check, as in examples/hosts/haproxy.cfg. */
const agentIntervalMs = 500

interface Host {
  readonly server: Server
  readonly share: BalancerWeight
  weight: number
  /** The current weight in smooth weighted round-robin. The credits of all hosts sum to 0. */
  credit: number
}

export class Balancer {
  readonly #hosts: readonly Host[]
  readonly #algorithm: BalanceAlgorithm
  readonly #random = seededRandom(1)

  constructor(servers: readonly Server[], balance: BalanceAlgorithm) {
    this.#hosts = servers.map((server) => ({
      server,
      weight: 1,
      credit: 0,
      share: new BalancerWeight(),
    }))
    this.#algorithm = balance
    if (balance !== 'agent') return
    this.#updateShares()
    this.#pollWeights()
  }

  /**
   * Routes a new client. Returns a function that disconnects it, or undefined if the server refuses
   * it.
   */
  connect(request: Request): (() => void) | undefined {
    const { server } = this.#pickHost()
    const client = server.connect(0, [request])
    return client && (() => server.hangUp(client))
  }

  #pickHost(): Host {
    const hosts = this.#hosts
    if (this.#algorithm === 'random') {
      return hosts[Math.floor(this.#random() * hosts.length)] as Host
    }
    const totalWeight = hosts.reduce((sum, { weight }) => sum + weight, 0)
    for (const host of hosts) host.credit += host.weight
    const candidates = this.#algorithm === 'least-connections' ? leastBusy(hosts) : hosts
    const nextHost = candidates.reduce((first, host) => (host.credit > first.credit ? host : first))
    nextHost.credit -= totalWeight
    return nextHost
  }

  #pollWeights(): void {
    for (const host of this.#hosts) host.weight = host.share.percent
    this.#hosts[0]?.server.clock.after(agentIntervalMs, () => this.#pollWeights())
  }

  /** Updates each server's weight, as its parent would. */
  #updateShares(): void {
    for (const { server, share } of this.#hosts) {
      const { state } = server.parent
      share.update(state, server.waiting + queuedInKids(state))
    }
    this.#hosts[0]?.server.clock.after(weightUpdateIntervalMs, () => this.#updateShares())
  }
}

/** The hosts with the fewest connections. */
function leastBusy(hosts: readonly Host[]): readonly Host[] {
  const openCounts = hosts.map(countConnections)
  const minOpenCount = Math.min(...openCounts)
  return hosts.filter((_, i) => openCounts[i] === minOpenCount)
}

/** The number of connections that a server has, including its backlog. */
function countConnections({ server }: Host): number {
  let openCount = server.waiting
  for (const { connections } of server.kids.values()) openCount += connections.size
  return openCount
}
