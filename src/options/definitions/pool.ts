/** Options for the pool size, and for recycling and replacing kids. */

import {
  type OptionConflict,
  type OptionDefinitions,
  serverOptionConflict,
} from '../option-definition.js'
import {
  choiceKind,
  durationOrOffKind,
  integerKind,
  integerOrKeywordKind,
  percentageKind,
} from '../option-kinds.js'

/** The defaults of an elastic pool. Two kids per CPU leave headroom for some that block. */
export const poolDefaults = { minSpare: 1, maxSpare: 4, maxKids: 16, maxKidsPerCpu: 2 } as const

/** The default of `maxKids`. */
export function defaultMaxKids(cpus: number): number {
  return Math.max(poolDefaults.maxKids, poolDefaults.maxKidsPerCpu * cpus)
}

/** Excludes an elastic-pool option for fixed pools and for `server`. */
function elasticPoolOnly(name: string): readonly OptionConflict[] {
  return [
    {
      options: ['kids'],
      reason: `kids sets a fixed pool size, but ${name} is for an autoscaling pool`,
    },
    {
      options: ['server'],
      reason: 'the parent cannot tell which kids are idle, so use a fixed number, such as kids 4',
    },
  ]
}

export const poolOptionDefinitions = {
  kids: {
    kind: { ...integerOrKeywordKind('max', 1, 10_000), placeholder: 'N|max|auto' },
    autoDescription:
      'an autoscaling pool, but an app runs as one copy unless you type a value, even auto',
    description:
      'How many kids (worker processes) run: exactly this number, one per core with max, or as many as the load needs with auto. For an app, any value promises that it can run as several copies.',
    consumers: ['core'],
  },
  single: {
    kind: choiceKind(['on', 'off']),
    default: 'off',
    autoDescription: 'on for an app with clients, unless another option asks for several kids',
    description:
      'Run one copy of the app, even during a reload: the same as kids 1 and reloadStep 0. For apps that keep their data in memory or in a local file. The options that ask for several kids are those that size the pool, slots, canary, a reloadStep other than 0, and clusterPrimary off.',
    consumers: ['parent'],
    excludes: [
      {
        options: ['kids', 'startKids', 'minSpare', 'maxSpare', 'maxKids', 'reloadStep'],
        reason: 'single means kids 1 and reloadStep 0',
      },
    ],
  },
  startKids: {
    kind: integerKind(0, 10_000),
    defaultDescription: 'one per core, at most maxSpare; 0 on demand',
    description:
      'How many kids to start when the server starts. A pool that runs on demand (minSpare 0) starts with none by default.',
    consumers: ['core'],
    excludedBy: elasticPoolOnly('startKids'),
  },
  minSpare: {
    kind: integerKind(0, 10_000),
    defaultDescription: `${poolDefaults.minSpare}`,
    autoDescription: `${poolDefaults.minSpare} in an autoscaling pool`,
    description:
      'The minimum number of idle kids. An app without a slots limit or a handler with one slot gets only as many kids as its measured load can use, plus one for each spare after the first. With 0, the pool runs on demand: the first connection starts a kid.',
    consumers: ['core'],
    excludedBy: elasticPoolOnly('minSpare'),
  },
  maxSpare: {
    kind: integerKind(1, 10_000),
    defaultDescription: `${poolDefaults.maxSpare}, at least minSpare`,
    description:
      'The maximum number of idle kids. If there have been more for 10 to 20 s, one kid is retired per second.',
    consumers: ['core'],
    excludedBy: elasticPoolOnly('maxSpare'),
  },
  maxKids: {
    kind: integerKind(1, 10_000),
    defaultDescription: `two per core, at least ${poolDefaults.maxKids}`,
    autoDescription: `${poolDefaults.maxKids} or two per core, whichever is more; fewer if memory is short (Linux)`,
    description:
      'Maximum number of kids. With program, the default is at most one per core, unless you set slots, maxConnections, maxAge or an option that sizes the pool.',
    consumers: ['core', 'kid'],
    excludedBy: elasticPoolOnly('maxKids'),
  },
  idleTimeout: {
    kind: durationOrOffKind,
    default: '1m',
    description: 'If minSpare is 0, a kid exits after being idle for this long.',
    consumers: ['core'],
  },
  maxConnections: {
    kind: integerKind(0, 1_000_000_000),
    default: 0,
    description: 'A kid is replaced after this many connections; 0 means never.',
    consumers: ['core'],
    excludedBy: [serverOptionConflict],
  },
  maxConnectionsJitter: {
    kind: percentageKind,
    default: '10%',
    description:
      'How much maxConnections varies from kid to kid, at random, so that the kids are not all replaced at once.',
    consumers: ['core'],
  },
  maxAge: {
    kind: durationOrOffKind,
    default: 'off',
    description:
      'A kid is replaced when it reaches this age. A kid with one slot first finishes the connection or request that it is serving.',
    consumers: ['core'],
  },
  reloadStep: {
    kind: integerOrKeywordKind('all', 0, 10_000),
    defaultDescription: 'a quarter of the pool, at least 1',
    description:
      'How many new kids a reload starts at a time. Each new kid replaces an old one as soon as it is ready. With 0, a new kid starts only after the old one has exited. With all, all traffic switches to the new release at once.',
    consumers: ['core', 'kid'],
  },
  warmupDelay: {
    kind: durationOrOffKind,
    default: 'off',
    description:
      'How long to wait between starting one kid and the next. This option works only if the kids run a command that you give with --server.',
    consumers: ['parent'],
    requiredOptions: {
      options: { server: 'any' },
      reason: 'it staggers the starts of external servers',
    },
  },
} satisfies OptionDefinitions
