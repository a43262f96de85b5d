/** Releases that the check must reject, and releases that it must deploy. */

import { Agent } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { waitUntil } from '../../support/harness/processes.js'
import type { Clients } from './clients.js'
import { type ReloadResult, type SiteOptions, withSite } from './site.js'

export interface Load extends SiteOptions {
  /** Ordinary requests per second. */
  readonly rate: number
}

/** By default, waits for a few more responses than the 10 that count as traffic. */
async function waitForTraffic(clients: Clients, responseCount = 12): Promise<void> {
  const count = clients.endedCount + responseCount
  await sleep(1_000)
  await waitUntil(() => clients.endedCount >= count, 'traffic', 60_000)
}

interface BadRelease {
  readonly behavior: string
  /** How long clients wait for a response. */
  readonly timeoutMs: number
  /** Below this many requests per second, it may be deployed. It must never be said to pass. */
  readonly failsFromRate?: number
  /** How many responses precede the reload. With `--single`, they are the whole baseline. */
  readonly baselineCount?: number
}

export const badReleases: Record<string, BadRelease> = {
  'answers 500': { behavior: '500', timeoutMs: 60_000 },
  'answers 502': { behavior: '502', timeoutMs: 60_000 },
  'fails a third': { behavior: 'third500', timeoutMs: 60_000, failsFromRate: 4, baselineCount: 32 },
  resets: { behavior: 'reset', timeoutMs: 60_000 },
  'cuts its responses': { behavior: 'cut', timeoutMs: 60_000 },
  'sends short bodies': { behavior: 'shortBody', timeoutMs: 1_000 },
  'never ends its 500s': { behavior: 'open500', timeoutMs: 1_000 },
  'never answers, clients wait 5 s': { behavior: 'hang', timeoutMs: 5_000 },
  'never answers, clients wait 60 s': { behavior: 'hang', timeoutMs: 60_000 },
  'never ends a body': {
    behavior: 'hangInBody',
    timeoutMs: 5_000,
    failsFromRate: Number.POSITIVE_INFINITY,
  },
  'answers 503 to 80%': {
    behavior: 'mostly503',
    timeoutMs: 60_000,
    failsFromRate: Number.POSITIVE_INFINITY,
  },
}

/** `cost` is the number of requests that clients saw fail. */
export function deployBadReleases(
  { behavior, timeoutMs, baselineCount }: BadRelease,
  load: Load,
  count: number,
): Promise<(ReloadResult & { cost: number })[]> {
  return withSite('good', load, async ({ clients, deploy, restore }) => {
    clients.repeat(load.rate, () => clients.request('/', timeoutMs))
    const results: (ReloadResult & { cost: number })[] = []
    for (let left = count; left > 0; left--) {
      await waitForTraffic(clients, baselineCount)
      const failedBefore = clients.failedCount
      const result = await deploy(behavior)
      // Failures after the verdict count too.
      await sleep(2_000)
      await (left === 1 ? clients.stop(5_000) : restore())
      results.push({ ...result, cost: clients.failedCount - failedBefore })
    }
    return results
  })
}

interface GoodRelease {
  readonly first: string
  /** The behaviors of the releases that follow, in turn. */
  readonly next: readonly string[]
  /** From this many requests per second, any verdict but "passed" is an error. */
  readonly passesFromRate?: number
  /** Starts the clients that come on top of the ordinary ones. */
  addClients?(clients: Clients, rate: number): void
}

export const goodReleases: Record<string, GoodRelease> = {
  unchanged: { first: 'good', next: ['good'], passesFromRate: 4 },
  'cold cache': { first: 'cached', next: ['coldCache'] },
  'long polls': {
    first: 'good',
    next: ['good'],
    addClients(clients) {
      for (let count = 0; count < 50; count++) void clients.poll('/poll')
    },
  },
  'clients that abort': {
    first: 'good',
    next: ['good'],
    addClients: (clients, rate) =>
      clients.repeat(rate, () => clients.request('/report', 100 + 1_800 * Math.random())),
  },
  'event streams that clients leave': {
    first: 'good',
    next: ['good'],
    addClients: (clients, rate) =>
      clients.repeat(rate / 2, () => clients.request('/events', 100 + 3_000 * Math.random())),
  },
  'bot on a broken route': {
    first: 'good',
    next: ['good'],
    addClients(clients, rate) {
      const agent = new Agent({ keepAlive: true, maxSockets: 1 })
      clients.repeat(Math.min(50, 2 * rate), () => clients.request('/broken', 5_000, agent))
    },
  },
  'database down for both': { first: '500', next: ['500'] },
  'deliberate 503': { first: 'good', next: ['503', 'good'] },
  'slower, 2 s instead of 5 ms': { first: 'good', next: ['slow', 'good'] },
}

export function deployGoodReleases(
  { first, next, addClients }: GoodRelease,
  load: Load,
  count: number,
): Promise<ReloadResult[]> {
  return withSite(first, load, async ({ clients, deploy }) => {
    clients.repeat(load.rate, () => clients.request('/'))
    addClients?.(clients, load.rate)
    const results: ReloadResult[] = []
    for (let index = 0; index < count; index++) {
      await (index === 0 ? waitForTraffic(clients) : sleep(2_000))
      results.push(await deploy(next[index % next.length] as string))
    }
    return results
  })
}
