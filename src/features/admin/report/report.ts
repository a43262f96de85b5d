/**
 * Builds the admin interface's reports as plain data: a server's status and history. Rebuilt at
 * most a few times per second.
 */

import { performance } from 'node:perf_hooks'
import { packageVersion } from '../../../common/package.js'
import type { StateView } from '../../../core/state-view.js'
import { doesAppFork } from '../../../core/units/members.js'
import {
  formatDefaultValue,
  getOptionDefinition,
  type Options,
  textOptionNames,
} from '../../../options/registry.js'
import { oneCopyHint } from '../../../options/single-copy.js'
import type { ConnectionReport } from '../../../parent/server/connection-reports.js'
import { readPredrainStatus } from '../../../parent/server/predrain-status.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import { type KidStatus, labelOrActivity } from '../../../parent/server/status.js'
import { countByAddress } from '../../../system/sockets/client-name.js'
import { readTimeScale } from '../../../system/time-scale.js'
import { buildCanaryReport } from './canary.js'
import type { StatusCollector } from './collector.js'
import { diagnoseProblems } from './findings.js'
import { assessHealth } from './health.js'
import { buildMachineReport } from './machine.js'

/** How long a report is cached. */
const cacheTtlMs = 100

/** The most connections that one response lists. */
const maxListedConnections = 100

/** The most addresses that are listed for one kid. */
const maxListedClients = 3

/** How long to wait for a kid to describe its connections. It may be blocked. */
const kidQueryTimeoutMs = 500

export type ServerReport = ReturnType<typeof buildServerReport>
/** A kid's status with its process's resource usage. */
export type KidReport = ReturnType<typeof buildKidReport>
/** A kid's report with its connections. */
export type KidDetails = Awaited<ReturnType<typeof fetchKidDetails>>
/** A kid's report with the addresses that hold its slots. */
export type KidWithClients = Awaited<ReturnType<typeof fetchKidClients>>
/** The effective value and origin of an option. */
export type OptionReport = ReturnType<typeof listEffectiveOptions>[number]

export class ReportCache {
  readonly #collector: StatusCollector
  #lastReport: ServerReport | undefined
  #builtAt = Number.NEGATIVE_INFINITY
  readonly #renderedTexts = new Map<string, string>()

  constructor(collector: StatusCollector) {
    this.#collector = collector
  }

  /** Returns the current report, which may be cached for a moment. */
  currentReport(): ServerReport {
    const now = performance.now()
    if (this.#lastReport === undefined || now - this.#builtAt >= cacheTtlMs) {
      this.#lastReport = buildServerReport(this.#collector)
      this.#builtAt = now
      this.#renderedTexts.clear()
    }
    return this.#lastReport
  }

  /**
   * Caches a rendering of the current report under `name`, because many clients may request the
   * same one.
   */
  cachedText(name: string, render: (report: ServerReport) => string): string {
    const report = this.currentReport()
    const text = this.#renderedTexts.get(name) ?? render(report)
    this.#renderedTexts.set(name, text)
    return text
  }

  /** Drops the cache after a change, so that the next request sees it. */
  invalidate(): void {
    this.#lastReport = undefined
  }
}

/** Builds the server's report. Times are epoch milliseconds. */
export function buildServerReport(collector: StatusCollector) {
  const { server, sampleHistory, history, inputs } = collector
  const { kids: kidStatuses, canary, ...status } = server.status()
  const now = Date.now()
  const epoch = now - performance.now()
  const toEpochMs = (time: number | undefined) =>
    time === undefined ? 0 : Math.round(epoch + time)
  const state = server.parent?.state
  const kids = kidStatuses.map((kid) => buildKidReport(collector, kid, epoch))
  const machine =
    sampleHistory.latestSample && buildMachineReport(sampleHistory, inputs.readMemoryLimit())
  const figures = mergeStats(inputs.statusSources.map((source) => source.serverStats?.()))
  const isFailing = collector.isFailingToStart
  const { isCrashing } = collector
  const suggestedSlots = inputs.suggestedSlots()
  const report = {
    /** The `name` option; empty if unset. */
    name: server.options.name ?? '',
    /** The pid of the parent. */
    pid: process.pid,
    version: packageVersion(),
    /** The version of Node.js. */
    node: process.version,
    /** Where the server listens. */
    url: server.url,
    /** The projects that contain its configuration and code. */
    projects: collector.projects,
    /** No kid is up, and none can start. `phase` is still `running`. */
    failing: isFailing,
    /** Kids come up, but keep crashing soon afterwards. */
    crashing: isCrashing,
    /** The successor of a crashed kid waits for the end of a pause. */
    restarting: state !== undefined && performance.now() < state.pool.crashLoop.restartAt,
    crashes: collector.crashTracker.report,
    /** The app forks, so it decides the number of kids, and `maxKids` has no effect. */
    programForks: state !== undefined && doesAppFork(state),
    now,
    ...history,
    /** The current generation. */
    generation: state?.generations.current ?? 1,
    /**
     * Whether a reload is in progress. If so, `generation` is the new one, except during a canary.
     */
    reloading: isReloading(state),
    /** The kind of the reload that has no result yet, even if it has replaced all kids. */
    runningReload: server.state === 'reloading' ? server.reloadKind : undefined,
    /** Set while one copy keeps serving before its drain. */
    predrain: readPredrainStatus(server.parent),
    /** The new and the old release of the canary; null if none is running. */
    canary: buildCanaryReport(inputs.requestStatistics, canary, kids),
    /** The current limit on the number of kids. */
    maxKids: state?.settings.maxKids ?? server.options.maxKids,
    /** How to get more kids; only for an app that runs as one copy by default. */
    oneCopyHint: server.options.isSingleByDefault ? oneCopyHint : undefined,
    /** The value to advise for `slots`, if its default causes the current overload. */
    suggestedSlots,
    /** The option `overload`. */
    overloadMode: server.options.overload,
    /** Admin clients that got no response. */
    clients: { ...collector.adminClientCounts },
    ...figures,
    /** Rates per second, averaged over the last 1, 10 and 60 seconds. */
    rates: {
      1: sampleHistory.ratesPerSecond(1),
      10: sampleHistory.ratesPerSecond(10),
      60: sampleHistory.ratesPerSecond(60),
    },
    /** Undefined before the first sample. */
    machine,
    findings: diagnoseProblems({
      timeScale: readTimeScale(),
      now,
      ...figures,
      machine,
      failing: isFailing,
      crashing: isCrashing,
      suggestedSlots,
    }),
    /** When the current overload began; 0 if there is none. */
    overloadedSince: toEpochMs(state?.overload.beganAt),
    /** When the logged overload began, which is one that persists or recurs; 0 if there is none. */
    overloadToldSince: toEpochMs(inputs.currentOverload()?.beganAt),
    /** The parent's RSS in bytes, and its CPU usage as a fraction of one CPU. */
    rss: sampleHistory.latestSample?.rss ?? 0,
    load: sampleHistory.latestSample?.load ?? 0,
    ...status,
    kids,
  }
  return { ...report, health: assessHealth(report) }
}

function isReloading(state: StateView | undefined): boolean {
  return state?.rollout !== undefined && state.rollout.phase !== 'halted'
}

function buildKidReport(collector: StatusCollector, kid: KidStatus, epoch: number) {
  const { server, processSampler, inputs } = collector
  const { number } = kid
  const { rssBytes = 0, cpuMs = 0, cpuLoad = 0 } = processSampler.usageOfKid(number) ?? {}
  const [hold] = activeBatchesOf(server, number)
  return {
    ...kid,
    /** The spawn time in epoch milliseconds. */
    bornAt: Math.round(epoch + (server.parent?.processOf(number)?.spawnedAt ?? 0)),
    /** RSS in bytes; 0 if unknown. */
    rss: rssBytes,
    /** CPU time since the kid started, in milliseconds. */
    cpu: cpuMs,
    /** CPU usage as a fraction of one CPU. It can exceed 1 with several threads. */
    load: Math.round(1_000 * cpuLoad) / 1_000,
    /**
     * When the kid accepted its oldest connection that holds a slot, in epoch milliseconds; 0 if
     * there is none.
     */
    oldest: hold === undefined ? 0 : Math.round(epoch + hold.startedAt),
    ...mergeStats(inputs.statusSources.map((source) => source.kidStats?.(kid))),
  }
}

function mergeStats<Figures>(parts: readonly (Figures | undefined)[]): Figures {
  return Object.assign({}, ...parts)
}

/** Extends a kid's report with details that are queried from the kid itself. */
export async function fetchKidDetails({ server, inputs }: StatusCollector, kid: KidReport) {
  const { number } = kid
  const reportedConnections = await server.requestConnectionReport(
    number,
    kidQueryTimeoutMs * readTimeScale(),
  )
  return {
    ...kid,
    connections: listConnections(server, number, reportedConnections?.clients),
    detachedConnections: reportedConnections?.detached ?? [],
    ...mergeStats(inputs.statusSources.map((source) => source.kidDetails?.(kid))),
  }
}

/** Adds the addresses that hold a kid's slots, most first. A blocked kid cannot name them. */
export async function fetchKidClients({ server }: StatusCollector, kid: KidReport) {
  const timeoutMs = kidQueryTimeoutMs * readTimeScale()
  const report =
    kid.blockedSince === undefined
      ? await server.requestConnectionReport(kid.number, timeoutMs)
      : undefined
  const clients = countByAddress(report?.clients.map(({ text }) => text) ?? [])
  return { ...kid, clients: clients.slice(0, maxListedClients) }
}

/** The oldest connections of all kids, at most 100. */
export function oldestConnections(server: ServerView, { kids }: ServerReport) {
  const holdingKids = kids.filter(({ oldest }) => oldest > 0)
  holdingKids.sort((one, other) => one.oldest - other.oldest)
  // The remaining kids can only have younger connections.
  const allConnections = holdingKids.slice(0, maxListedConnections).flatMap(({ number }) =>
    // Omit `clients`, which only the kid itself knows.
    listConnections(server, number).map(({ clients: _, ...each }) => ({ kid: number, ...each })),
  )
  return allConnections.sort((one, other) => one.since - other.since).slice(0, maxListedConnections)
}

/** A kid's connections that hold slots, oldest first, grouped by the order that accepted them. */
function listConnections(
  server: ServerView,
  number: number,
  reportedClients: ConnectionReport['clients'] = [],
) {
  const epoch = Date.now() - performance.now()
  return activeBatchesOf(server, number).map(({ seq, count, startedAt, label }) => ({
    count,
    /** Epoch milliseconds. */
    since: Math.round(epoch + startedAt),
    /** The label that the kid has set; empty if there is none. */
    label: labelOrActivity(server.parent, number, label),
    /**
     * The clients as the kid describes them. It replies a moment later, so it may list more than
     * the parent knows of.
     */
    clients: reportedClients
      .filter((client) => client.seq === seq)
      .slice(0, count)
      .map(({ text }) => text),
  }))
}

function activeBatchesOf({ parent }: ServerView, number: number) {
  return parent?.state.kids.get(number)?.activeBatches ?? []
}

/** The effective options, in the order of the manual. */
export function listEffectiveOptions({ options, service }: ServerView) {
  return textOptionNames
    .filter((name) => name in options)
    .map((name) => {
      const { kind } = getOptionDefinition(name)
      const value: unknown = options[name as keyof Options]
      const unsetText = kind.canBeOff ? 'off' : formatDefaultValue(name) || 'none'
      return {
        name,
        value: value === undefined || value === null ? unsetText : kind.format(value),
        /** A flag, the environment, a file or the default; empty if the server does not know. */
        origin: service?.originOf(name) ?? '',
      }
    })
}
