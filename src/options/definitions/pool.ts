/** Options for the pool size, and for recycling and replacing kids. */

import { choiceKind, durationOrOff, integerKind, integerOr, percentageKind } from '../kinds.js'
import { notWithServer, type OptionConflict, type Rows } from '../row.js'

/** The defaults of an elastic pool. Two kids per CPU leave headroom for some that block. */
export const poolDefaults = { minSpare: 1, maxSpare: 4, maxKids: 16, maxKidsPerCpu: 2 } as const

/** The options that `single` stands for. */
export const singleOptions = { kids: 1, reloadStep: 0 } as const

/** How hints name `single`. */
export const singleFlag = '--single (--kids 1 --reload-step 0)'

/** Excludes an elastic-pool option for fixed pools and for `server`. */
function elasticPoolOnly(name: string): readonly OptionConflict[] {
  return [
    {
      options: ['kids'],
      why: `kids sets a fixed pool size, but ${name} is for an autoscaling pool`,
    },
    {
      options: ['server'],
      why: 'the parent cannot tell which kids are idle, so set a fixed number with kids',
    },
  ]
}

export const poolOptionDefinitions = {
  kids: {
    kind: integerOr('max', 1, 10_000),
    meaning: 'Run a fixed pool of exactly this many kids (worker processes); max is one per core.',
    readers: ['core'],
  },
  single: {
    kind: choiceKind(['on', 'off']),
    default: 'off',
    meaning:
      'Run one copy of the app, even during a reload: the same as kids 1 and reloadStep 0. For apps that keep their data in memory or in a local file.',
    readers: ['parent'],
    excludes: [
      {
        options: ['kids', 'startKids', 'minSpare', 'maxSpare', 'maxKids', 'reloadStep'],
        why: 'single means kids 1 and reloadStep 0',
      },
    ],
  },
  startKids: {
    kind: integerKind(0, 10_000),
    defaultDescription: 'one per core, at most maxSpare; 0 on demand',
    meaning: 'Number of kids to spawn at startup.',
    readers: ['core'],
    excludedBy: elasticPoolOnly('startKids'),
  },
  minSpare: {
    kind: integerKind(0, 10_000),
    defaultDescription: `${poolDefaults.minSpare}`,
    meaning: 'Minimum number of idle kids; with 0, the first connection starts a kid (on demand).',
    readers: ['core'],
    excludedBy: elasticPoolOnly('minSpare'),
  },
  maxSpare: {
    kind: integerKind(1, 10_000),
    defaultDescription: `${poolDefaults.maxSpare}, at least minSpare`,
    meaning:
      'Maximum number of idle kids. After 10 s above it, one surplus kid is retired per second.',
    readers: ['core'],
    excludedBy: elasticPoolOnly('maxSpare'),
  },
  maxKids: {
    kind: integerKind(1, 10_000),
    defaultDescription: `two per core, at least ${poolDefaults.maxKids}`,
    meaning:
      'Maximum number of kids. If it is not set, available memory may lower the default (Linux).',
    readers: ['core', 'kid'],
    excludedBy: elasticPoolOnly('maxKids'),
  },
  idleTimeout: {
    kind: durationOrOff,
    default: '1m',
    meaning: 'If minSpare is 0, a kid exits after being idle for this long.',
    readers: ['core'],
  },
  maxConnections: {
    kind: integerKind(0, 1_000_000_000),
    default: 0,
    meaning: 'A kid is replaced after this many connections; 0 means never.',
    readers: ['core'],
    excludedBy: [notWithServer],
  },
  maxConnectionsJitter: {
    kind: percentageKind,
    default: '10%',
    meaning:
      'Random variation of maxConnections per kid, so that kids are not all replaced at once.',
    readers: ['core'],
  },
  maxAge: {
    kind: durationOrOff,
    default: 'off',
    meaning: 'A kid of this age is replaced as soon as it is idle.',
    readers: ['core'],
  },
  reloadStep: {
    kind: integerOr('all', 0, 10_000),
    defaultDescription: 'a quarter of the pool, at least 1',
    meaning:
      'How many new kids a reload starts at a time; each one that comes up replaces an old one. With 0, a new kid starts only after the old one has exited. With all, all traffic switches to the new release at once.',
    readers: ['core', 'kid'],
  },
  warmupDelay: {
    kind: durationOrOff,
    default: 'off',
    meaning: 'Delay between starting one kid and the next (server).',
    readers: ['parent'],
    needs: { options: { server: 'any' }, why: 'it staggers the starts of external servers' },
  },
} satisfies Rows
