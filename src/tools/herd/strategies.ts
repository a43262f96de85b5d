/** The strategies that the lab compares: ways for kids to share a listener. */

/** One way to share a listener. */
export interface Strategy {
  readonly name: string
  /** A short description for tables and plots. */
  readonly description: string
  /**
   * `lab`: a minimal blocking kid on raw system calls; these strategies differ only in which kids
   * wake. `server`: a real server, with the overhead of Node.js on each connection. The two kinds
   * are not comparable.
   */
  readonly kind: 'lab' | 'server'
}

// biome-ignore format: one strategy per line
export const strategies = [
  { name: 'accept', kind: 'lab', description: 'every kid blocks in accept' },
  { name: 'poll', kind: 'lab', description: 'every kid waits with poll, then accepts' },
  { name: 'epoll', kind: 'lab', description: 'every kid waits with level-triggered epoll, then accepts' },
  { name: 'epollexclusive', kind: 'lab', description: 'every kid waits with epoll and EPOLLEXCLUSIVE, then accepts' },
  { name: 'reuseport', kind: 'lab', description: 'a listener for each kid, by SO_REUSEPORT' },
  { name: 'flock', kind: 'lab', description: 'a file lock held around a blocking accept' },
  { name: 'command', kind: 'lab', description: 'a parent orders one idle kid at a time to accept' },
  { name: 'queue', kind: 'lab', description: 'a parent orders one idle kid per waiting connection' },
  { name: 'preforkd', kind: 'server', description: 'preforkd, with a trivial handler' },
  { name: 'cluster-rr', kind: 'server', description: 'node:cluster, round-robin: the primary accepts and distributes' },
  { name: 'cluster-none', kind: 'server', description: 'node:cluster, SCHED_NONE: every kid watches one listener' },
  { name: 'cluster-reuseport', kind: 'server', description: 'node:cluster, listen({ reusePort: true })' },
] as const satisfies readonly Strategy[]

export type StrategyName = (typeof strategies)[number]['name']

export const strategyNames: readonly StrategyName[] = strategies.map(({ name }) => name)

/** The strategy that the others are compared with. */
export const baselineStrategy: StrategyName = 'accept'

export function strategyByName(name: StrategyName): Strategy {
  return strategies.find((strategy) => strategy.name === name) as Strategy
}
