/** The raw results of a run: plain data that the benchmarks write and the rendering reads. */

import type { Noise } from './noise.js'
import type { Plan } from './plan.js'

export const serverNames = {
  preforkd: 'preforkd',
  default: 'Autoscaling',
  handler: 'Autoscaling, handler',
  library: 'preforkd as a library',
  before: 'preforkd, other build',
  fifo: 'preforkd with fifo',
  inherit: 'preforkd, inherited stdout',
  'log-pipe': 'preforkd, log on a pipe',
  'own-log': 'preforkd, own log file',
  'cluster-rr': 'node:cluster',
  'cluster-none': 'SCHED_NONE',
  'cluster-tick': 'SCHED_NONE, fast nextTick',
  minimal: 'A minimal kid',
  pm2: 'pm2',
  'pm2-fork': 'pm2 in fork mode',
  node: 'Plain node',
  watt: 'Watt',
  fastify: 'under-pressure',
  ports: 'A port per process',
  tcpserver: 'tcpserver',
  'net-server': 'Net::Server::PreFork',
} as const

export type Server = keyof typeof serverNames

/** The servers that most benchmarks compare. */
export const mainServers: readonly Server[] = [
  'preforkd',
  'cluster-rr',
  'cluster-none',
  'pm2',
  'watt',
]

/** Bench skips the other build unless `--before` names one. */
export const measuredServers: readonly Server[] = [...mainServers, 'before']

/** The benchmarks, in the order of the page. */
export const sectionNames = [
  'overload',
  'harm',
  'latency',
  'deploys',
  'restarts',
  'ordinary',
  'log-lines',
  'throughput',
  'pool',
  'fresh',
  'classic',
  'clients',
  'distant',
  'per-client',
  'features',
  'memory',
  'start',
  'herd',
  'parent',
  'light-load',
] as const

export type SectionName = (typeof sectionNames)[number]

/** Figures by name. null is a figure that does not exist, such as the median of no responses. */
export type Figures = Readonly<Record<string, number | null>>

/** One measurement of one server. */
export interface Sample {
  readonly scenario: string
  readonly server: Server
  readonly round: number
  readonly figures: Figures
}

export interface Failure {
  /** Absent if the benchmark as a whole has failed. */
  readonly server?: Server
  readonly message: string
}

export interface SectionResults {
  readonly samples: readonly Sample[]
  readonly failures: readonly Failure[]
  readonly seconds: number
  /** Absent if the run had no control. */
  readonly noise?: Noise
  /** Whether a noisy run was discarded before this one. */
  readonly isRepeat?: boolean
}

/** The conditions of a run. */
export interface Environment {
  /** In ISO 8601 format. */
  readonly startedAt: string
  readonly cpuModel: string
  readonly cpuCount: number
  /** By the name of the program. */
  readonly versions: Readonly<Record<string, string>>
}

export interface Results {
  readonly environment: Environment
  readonly plan: Plan
  /** Lacks the benchmarks that have not run. */
  readonly sections: Partial<Record<SectionName, SectionResults>>
}
