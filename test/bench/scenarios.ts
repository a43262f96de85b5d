/** The scenarios of each benchmark, which its measurement and its rendering share. */

import { mainServers, measuredServers, type Server } from './results.js'
import type { Connections, Traffic } from './traffic.js'

/** How clients reach the app. */
export interface Route {
  readonly title: string
  /** 0 for no proxy. */
  readonly nginxWorkers: number
  readonly servers: readonly Server[]
  /** Makes this a repeat of that route, while other processes keep every CPU core busy. */
  readonly quietRoute?: Route
  /** In the latency benchmark, this replaces `queryWaitMs`. */
  readonly waitMs?: number
}

/** preforkd without any option for its pool or its slots. */
export const autoscalingPools: readonly Server[] = ['default', 'handler']

const overloadServers: readonly Server[] = [...measuredServers, 'fastify']

export const overloadRoutes = {
  direct: {
    title: 'Without a proxy',
    nginxWorkers: 0,
    servers: [...overloadServers, ...autoscalingPools],
  },
  nginx: { title: 'Behind nginx', nginxWorkers: 1, servers: overloadServers },
} satisfies Record<string, Route>

export function spikeScenario(route: Route, load: number): string {
  return `${route.title}, ${load}x`
}

/** The default, and what it must never be worse than. */
export const harmServers: readonly Server[] = ['preforkd', 'fifo']

const proxiedServers: readonly Server[] = [...mainServers, 'ports']

export const latencyRoutes = {
  oneWorker: { title: '1 nginx worker', nginxWorkers: 1, servers: proxiedServers },
  fourWorkers: {
    title: '4 nginx workers',
    nginxWorkers: 4,
    servers: [...proxiedServers, 'before'],
  },
  direct: { title: 'No proxy, new connections', nginxWorkers: 0, servers: measuredServers },
  noWait: { title: 'No proxy, without the wait', nginxWorkers: 0, servers: mainServers, waitMs: 0 },
} satisfies Record<string, Route>

/** These get the most rounds, and are repeated on a busy machine. */
export const mainLatencyRoutes: readonly Route[] = [latencyRoutes.fourWorkers, latencyRoutes.direct]

export const allLatencyRoutes: readonly Route[] = [
  ...Object.values(latencyRoutes),
  ...mainLatencyRoutes.map(
    (quietRoute): Route => ({
      title: busyScenario(quietRoute),
      nginxWorkers: quietRoute.nginxWorkers,
      servers: ['preforkd', 'cluster-rr', 'cluster-none'],
      quietRoute,
    }),
  ),
]

/** Each request of the latency benchmark first waits this long, as for a query. */
export const queryWaitMs = 10

/** A fast request that takes this much longer than its wait was most likely behind a slow one. */
export const delayedAfterMs = 10

/** The repeat of a route on a busy machine. */
export function busyScenario(route: Route): string {
  return `${route.title}, busy machine`
}

/** The single rounds of a route. Its title alone names all its requests together. */
export function roundsScenario(route: Route): string {
  return `${route.title}, by round`
}

export const latencyPercentiles = [50, 75, 90, 95, 99] as const

/** The scheduling policy of node:cluster makes no difference to a deploy. */
export const deployServers = mainServers.filter((server) => server !== 'cluster-none')

/** The autoscaling pools, one scheduling policy of node:cluster, its peers, and the other build. */
export const memoryServers: readonly Server[] = [...autoscalingPools, ...deployServers, 'before']

export const releases = {
  errors: { title: 'Release answers 500', file: 'release-500.mjs' },
  crash: { title: 'Release crashes at start', file: 'release-crash.mjs' },
  good: { title: 'Good release', file: 'release-good.mjs' },
} as const

/** The ways to run and restart an app that must have only one process. */
export const restartServers: readonly Server[] = ['preforkd', 'pm2-fork', 'node', 'before']

/** In requests/s. Those that arrive during the slow request fit into Node's backlog of 511. */
export const restartRate = 50

/** What is in progress when the app is restarted, beside the steady requests. */
export interface RestartScene {
  readonly title: string
  readonly hasSlowRequest: boolean
  /** Each has had one response, and keeps its connection open. */
  readonly idleClients: number
}

export const restartScenes = {
  quiet: { title: 'Quiet', hasSlowRequest: false, idleClients: 0 },
  slow: { title: 'With a slow request', hasSlowRequest: true, idleClients: 10 },
} satisfies Record<string, RestartScene>

export const ordinaryServers: readonly Server[] = [
  ...measuredServers.filter((server) => server !== 'watt'),
  'log-pipe',
  'inherit',
  'own-log',
]

/** In requests/s. The high rate comes first, because it gets V8 to optimize sooner. */
export const ordinaryRates = { high: 1_000, low: 200 } as const

export function rateScenario(perSecond: number): string {
  return `${perSecond.toLocaleString('en-US')} requests/s`
}

/** The server to which throughput is compared. */
export const baseline = 'cluster-none' satisfies Server

/** Watt serves only HTTP. The last two are controls, which show where a difference comes from. */
export function throughputServers({ app, connections }: Traffic): Server[] {
  const servers = measuredServers.filter((server) => server !== 'watt' || app !== 'echo')
  servers.unshift(app === 'echo' ? 'handler' : 'default')
  if (app === 'fastify') servers.push('cluster-tick')
  if (connections === 'new') servers.push('minimal')
  return servers
}

/** The first seconds are measured only for these, because each round needs a new server. */
export const freshServers: readonly Server[] = ['preforkd', baseline, 'before']

/** An order, round-robin, a thundering herd, and the other build. */
export const herdServers: readonly Server[] = ['preforkd', 'cluster-rr', 'cluster-none', 'before']

/** The servers that can run a kid in C. */
export const parentServers: readonly Server[] = ['preforkd', 'before']

export function poolScenario(workers: number): string {
  return `pool of ${workers}`
}

interface PoolLoad {
  readonly title: string
  readonly file: string
  readonly path: string
  readonly connections: Connections
  /** The best fixed size, if that is not one kid per CPU core. */
  readonly kids?: number
}

export const poolClientCount = 64

const file = 'pool-express.mjs'

export const poolLoads: readonly PoolLoad[] = [
  { title: 'Small JSON, new connections', file, path: '/json', connections: 'new' },
  { title: 'Computes, keep-alive', file, path: '/computes', connections: 'keep-alive' },
  { title: 'Computes, new connections', file, path: '/computes', connections: 'new' },
  { title: 'Next.js, keep-alive', file: 'next.mjs', path: '/computes', connections: 'keep-alive' },
  { title: 'Blocks for 30 ms', file, path: '/blocks', connections: 'new', kids: 16 },
]
