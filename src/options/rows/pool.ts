/** Options on how many kids there are, and how long each lives. */

import { durationOrOff, integer, integerOr, percentage } from '../kinds.js'
import { type Exclusion, notOfServers, type Rows } from '../row.js'

/** The defaults of a pool that grows. With two kids for each core, some may block. */
export const usualPool = { minSpare: 1, maxSpare: 4, maxKids: 16, maxKidsPerCore: 2 } as const

/** Fixed pools and servers that accept by themselves do not have these limits. */
function onlyOfElastic(name: string): readonly Exclusion[] {
  return [
    { options: ['kids'], why: `kids sets a fixed pool, and ${name} is for a pool that grows` },
    {
      options: ['server'],
      why: 'the parent does not know which kids are idle, so use kids, a fixed number',
    },
  ]
}

export const poolRows = {
  kids: {
    kind: integer(1, 10_000),
    meaning: 'Size of a fixed pool: this many kids, never more or fewer.',
    readers: ['core'],
  },
  startKids: {
    kind: integer(0, 10_000),
    usually: 'one for each core, at most maxSpare; 0 on demand',
    meaning: 'How many kids are spawned at the start.',
    readers: ['core'],
    excludedBy: onlyOfElastic('startKids'),
  },
  minSpare: {
    kind: integer(0, 10_000),
    usually: `${usualPool.minSpare}`,
    meaning:
      'How many idle kids are kept ready; with 0, the first connection starts a kid (on demand).',
    readers: ['core'],
    excludedBy: onlyOfElastic('minSpare'),
  },
  maxSpare: {
    kind: integer(1, 10_000),
    usually: `${usualPool.maxSpare}, at least minSpare`,
    meaning:
      'The largest number of idle kids. If there were more for 10 s, surplus kids retire, one each second.',
    readers: ['core'],
    excludedBy: onlyOfElastic('maxSpare'),
  },
  maxKids: {
    kind: integer(1, 10_000),
    usually: `two for each core, at least ${usualPool.maxKids}`,
    meaning: 'The largest number of kids. If it is not given, memory may allow fewer (Linux).',
    readers: ['core', 'kid'],
    excludedBy: onlyOfElastic('maxKids'),
  },
  idleTimeout: {
    kind: durationOrOff,
    default: '1m',
    meaning: 'If minSpare is 0, a kid leaves after it was idle for this long.',
    readers: ['core'],
  },
  maxConnections: {
    kind: integer(0, 1_000_000_000),
    default: 0,
    meaning: 'A kid is replaced after this many connections; 0 means never.',
    readers: ['core'],
    excludedBy: [notOfServers],
  },
  maxConnectionsJitter: {
    kind: percentage,
    default: '10%',
    meaning:
      "How much a kid's own limit may differ from maxConnections, so that kids do not leave together.",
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
    usually: 'a quarter of the pool, at least 1',
    meaning:
      'How many new kids a reload starts at a time. For each that is up, an old one leaves. With 0, a new kid starts only when the old one has ended: for an app that can run only once. With all, all clients go to the new release at the same moment.',
    readers: ['core', 'kid'],
  },
  warmupDelay: {
    kind: durationOrOff,
    default: 'off',
    meaning: 'How long to wait between the starts of two servers (server).',
    readers: ['parent'],
    needs: { options: { server: 'any' }, why: 'it is the time between the starts of two servers' },
  },
} satisfies Rows
