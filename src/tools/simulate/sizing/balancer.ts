/** A simulated load balancer that distributes clients over several simulated servers. */

import { countQueuedInKids } from '../../../core/listeners/newest-first.js'
import {
  BalancerWeight,
  weightUpdateIntervalMs,
} from '../../../features/admin/report/balancer-weight.js'
import { seededRandom } from '../../herd/statistics/random.js'
import type { SimulatedRequest } from '../client.js'
import type { SimulatedServer } from '../server.js'

/**
 * The balancing algorithms. `agent` is weighted round-robin, in which an overloaded server lowers
 * its weight, as with HAProxy's agent check.
 */
export const balanceAlgorithms = ['random', 'round-robin', 'least-connections', 'agent'] as const
export type BalanceAlgorithm = (typeof balanceAlgorithms)[number]

/** The interval of the agent check, as in examples/hosts/haproxy.cfg. */
const agentIntervalMs = 500

interface Host {
  readonly server: SimulatedServer
  readonly balancerWeight: BalancerWeight
  weight: number
  /** The current weight in smooth weighted round-robin. The credits of all hosts sum to 0. */
  roundRobinCredit: number
}

export class Balancer {
  readonly #hosts: readonly Host[]
  readonly #algorithm: BalanceAlgorithm
  readonly #random = seededRandom(1)

  constructor(servers: readonly SimulatedServer[], balance: BalanceAlgorithm) {
    this.#hosts = servers.map((server) => ({
      server,
      weight: 1,
      roundRobinCredit: 0,
      balancerWeight: new BalancerWeight(),
    }))
    this.#algorithm = balance
    if (balance !== 'agent') return
    this.#updateWeights()
    this.#pollWeights()
  }

  /**
   * Routes a new client. Returns a function that disconnects it, or undefined if the server refuses
   * it.
   */
  connect(request: SimulatedRequest): (() => void) | undefined {
    const { server } = this.#pickHost()
    const client = server.connect(0, [request])
    return client && (() => server.disconnectClient(client))
  }

  #pickHost(): Host {
    const hosts = this.#hosts
    if (this.#algorithm === 'random') {
      return hosts[Math.floor(this.#random() * hosts.length)] as Host
    }
    const totalWeight = hosts.reduce((sum, { weight }) => sum + weight, 0)
    for (const host of hosts) host.roundRobinCredit += host.weight
    const candidates = this.#algorithm === 'least-connections' ? leastBusyHosts(hosts) : hosts
    const nextHost = candidates.reduce((first, host) =>
      host.roundRobinCredit > first.roundRobinCredit ? host : first,
    )
    nextHost.roundRobinCredit -= totalWeight
    return nextHost
  }

  #pollWeights(): void {
    for (const host of this.#hosts) host.weight = host.balancerWeight.weightPercent
    this.#hosts[0]?.server.clock.schedule(agentIntervalMs, () => this.#pollWeights())
  }

  /** Updates each server's weight, as its parent would. */
  #updateWeights(): void {
    for (const { server, balancerWeight } of this.#hosts) {
      const { state } = server.parent
      balancerWeight.update(state, server.totalBacklogLength + countQueuedInKids(state))
    }
    this.#hosts[0]?.server.clock.schedule(weightUpdateIntervalMs, () => this.#updateWeights())
  }
}

/** The hosts with the fewest connections. */
function leastBusyHosts(hosts: readonly Host[]): readonly Host[] {
  const openCounts = hosts.map(countConnections)
  const minOpenCount = Math.min(...openCounts)
  return hosts.filter((_, i) => openCounts[i] === minOpenCount)
}

/** The number of connections that a server has, including its backlog. */
function countConnections({ server }: Host): number {
  let openCount = server.totalBacklogLength
  for (const { connections } of server.kids.values()) openCount += connections.size
  return openCount
}
