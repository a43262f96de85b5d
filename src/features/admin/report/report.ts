/** What the admin interface knows of a server, as plain data: the status, and what it has been since the start. Made a few times a second at most. */

import { performance } from 'node:perf_hooks'
import type { State } from '../../../core/scoreboard.js'
import { defaultText, type Options, rowOf, textNames } from '../../../options/registry.js'
import { version } from '../../../package.js'
import type { ToldConnections } from '../../../parent/server/connection-reports.js'
import type { Preforker } from '../../../parent/server/preforker.js'
import { type KidStatus, orDoing } from '../../../parent/server/status.js'
import { ownBytes } from '../../memory/kid-memory.js'
import { ServerMessages } from '../../messages/parent/messages.js'
import { Overloads } from '../../overload-log/in-parent.js'
import type { Project } from '../project.js'
import { canaryReportOf } from './canary.js'
import type { Collected } from './collected.js'
import type { CrashReport } from './crashes.js'
import type { EventLoopHistory, EventLoopReport } from './event-loops.js'
import { findingsOf } from './findings.js'
import { machineOf } from './machine.js'

/** How long, in milliseconds, a report is told to whoever asks. */
const lasts = 100

/** How many connections are told at once. */
const mostConnections = 100

/** How long, in milliseconds, to wait for what a kid says of its connections: it may be blocked. */
const patience = 500

export type ServerReport = ReturnType<typeof reportOf>
/** A kid, with what the system says of its process. */
export type KidReport = ReturnType<typeof kidOf>
/** A kid with its connections. */
export type KidInFull = Awaited<ReturnType<typeof kidInFull>>
/** An option in force. */
export type OptionReport = ReturnType<typeof optionsOf>[number]

/** What servers of older releases do not report. */
interface RecentFields {
  /** Where its configuration and code are. */
  readonly projects?: readonly Project[]
  /** No kid is up, and none can start. `phase` is still `running`. */
  readonly failing?: boolean
  readonly crashes?: CrashReport
}

export class Reports {
  readonly #collected: Collected
  #last: ServerReport | undefined
  #madeAt = Number.NEGATIVE_INFINITY
  readonly #texts = new Map<string, string>()

  constructor(collected: Collected) {
    this.#collected = collected
  }

  /** The server as it is now, or was a moment ago. */
  now(): ServerReport {
    const now = performance.now()
    if (this.#last === undefined || now - this.#madeAt >= lasts) {
      this.#last = reportOf(this.#collected)
      this.#madeAt = now
      this.#texts.clear()
    }
    return this.#last
  }

  /** A text about the server, made once for each report: many clients may ask for the same. */
  textOf(name: string, make: (report: ServerReport) => string): string {
    const report = this.now()
    const text = this.#texts.get(name) ?? make(report)
    this.#texts.set(name, text)
    return text
  }

  /** Something was changed, and whoever asks next wants to see it. */
  forget(): void {
    this.#last = undefined
  }
}

/** A server. Times are in milliseconds since 1970. */
function reportOf(collected: Collected) {
  const { server, samples, history } = collected
  const { kids: kidStatuses, canary, ...status } = server.status()
  const now = Date.now()
  const epoch = now - performance.now()
  const timeOf = (time: number | undefined) => (time === undefined ? 0 : Math.round(epoch + time))
  const state = server.parent?.state
  const kids = kidStatuses.map((kid) => kidOf(collected, kid, epoch))
  const machine = samples.last && machineOf(samples)
  const requests = collected.requests.inFull()
  const failing = collected.isFailing
  const recent: RecentFields = {
    projects: collected.projects,
    failing,
    crashes: collected.crashes.report,
  }
  return {
    /** The option `name`; empty if it was not given. */
    name: server.options.name ?? '',
    /** The pid of the parent. */
    pid: process.pid,
    version: version(),
    /** The version of Node.js. */
    node: process.version,
    /** Where the server listens. */
    url: server.url,
    ...recent,
    now,
    ...history,
    /** The generation that serves. */
    generation: state?.generations.current ?? 1,
    /** Whether a reload is under way. Then `generation` is the new one, unless a canary runs beside it. */
    reloading: isReloading(state),
    /** The new release that is being tried and the old one; null if there is no canary. */
    canary: canaryReportOf(server, canary, kids),
    /** The most kids that there may be now. */
    maxKids: state?.settings.maxKids ?? server.options.maxKids,
    /** Clients of the admin interface that got no answer. */
    clients: { ...collected.clients },
    /** What has passed between the program and all kids since the start; undefined without the option `messages`. */
    messages: server.part(ServerMessages)?.traffic,
    /** What happened in a second, on average over the last 1, 10 and 60 seconds. */
    rates: { 1: samples.rates(1), 10: samples.rates(10), 60: samples.rates(60) },
    /** Undefined if the kids serve no requests, or none that they know of. */
    requests,
    /** Undefined until it was looked at. Servers of older releases tell neither this nor what explains trouble. */
    machine,
    findings: findingsOf({ now, requests, machine, failing }),
    /** Since when connections wait in vain; 0 if none do. */
    overloadedSince: timeOf(state?.overload.began),
    /** Since when there is an overload that the log has told of: it lasts, or comes back. 0 if there is none. */
    overloadToldSince: timeOf(server.part(Overloads)?.told?.since),
    /** Resident bytes of the parent, and the part of one processor that it uses. */
    rss: samples.last?.rss ?? 0,
    load: samples.last?.load ?? 0,
    ...status,
    kids,
  }
}

function isReloading(state: State | undefined): boolean {
  const { reload, canary } = state?.generations ?? {}
  return canary !== undefined || reload?.isHalted === false
}

function kidOf(collected: Collected, kid: KidStatus, epoch: number) {
  const { server, processes, requests, eventLoops } = collected
  const { number } = kid
  const { rss = 0, cpu = 0, load = 0 } = processes.of(number) ?? {}
  const [hold] = holdsOf(server, number)
  return {
    ...kid,
    /** When it was spawned, in milliseconds since 1970. */
    bornAt: Math.round(epoch + (server.parent?.actions.processOf(number)?.bornAt ?? 0)),
    /** Resident memory in bytes; 0 if it is not known. */
    rss,
    /** Processor time since its start, in milliseconds. */
    cpu,
    /** The part of one processor that it uses, from 0 to 1; more if it has several threads. */
    load: Math.round(1_000 * load) / 1_000,
    ...eventLoopOf(eventLoops.get(number)),
    /** When it took the oldest connection that it has in a slot, in milliseconds since 1970; 0 if it has none. */
    oldest: hold === undefined ? 0 : Math.round(epoch + hold.since),
    /** Undefined if the kid serves no requests, or none that it knows of. */
    requests: requests.of(number),
  }
}

/** Missing while the kid starts, if it is not one of ours, and in the reports of older releases. */
function eventLoopOf(history: EventLoopHistory | undefined): { eventLoop?: EventLoopReport } {
  return history === undefined ? {} : { eventLoop: history.report }
}

/** Asks the kid, too. */
export async function kidInFull(server: Preforker, kid: KidReport) {
  const { number, pid } = kid
  const told = await server.connectionsOf(number, patience)
  return {
    ...kid,
    /** Bytes of memory that only this process has; 0 if they are not known. */
    ownMemory: pid === undefined ? 0 : (ownBytes(pid) ?? 0),
    connections: connectionsOf(server, number, told?.clients),
    detachedConnections: told?.detached ?? [],
    /** Only with the option `messages`. */
    messages: server.part(ServerMessages)?.channels.get(number)?.traffic,
  }
}

/** The oldest connections of all kids, at most 100. */
export function oldestConnections(server: Preforker, { kids }: ServerReport) {
  const holding = kids.filter(({ oldest }) => oldest > 0)
  holding.sort((one, other) => one.oldest - other.oldest)
  // The connections of other kids are younger than these.
  const all = holding.slice(0, mostConnections).flatMap(({ number }) =>
    // Only the kid itself knows its clients.
    connectionsOf(server, number).map(({ clients: _, ...each }) => ({ kid: number, ...each })),
  )
  return all.sort((one, other) => one.since - other.since).slice(0, mostConnections)
}

/** The connections that a kid has in slots, the oldest first. Those that it accepted by one order stand together. */
function connectionsOf(server: Preforker, number: number, told: ToldConnections['clients'] = []) {
  const epoch = Date.now() - performance.now()
  return holdsOf(server, number).map(({ seq, count, since, label }) => ({
    count,
    /** In milliseconds since 1970. */
    since: Math.round(epoch + since),
    /** What the kid says of them; empty if it says nothing. */
    label: orDoing(server.parent, number, label),
    /** As the kid names them. It may name more than the parent knows of: it answers a moment later. */
    clients: told
      .filter((client) => client.seq === seq)
      .slice(0, count)
      .map(({ text }) => text),
  }))
}

function holdsOf({ parent }: Preforker, number: number) {
  return parent?.state.kids.get(number)?.holds ?? []
}

/** The options in force, in the order of the docs. */
export function optionsOf({ options, service }: Preforker) {
  return textNames
    .filter((name) => name in options)
    .map((name) => {
      const value: unknown = options[name as keyof Options]
      const { kind } = rowOf(name)
      const unset = kind.hasOff ? 'off' : defaultText(name) || 'none'
      return {
        name,
        value: value === undefined || value === null ? unset : kind.write(value),
        /** Where it comes from: a flag, the environment, a file, or the default; empty if the server was not told. */
        origin: service?.originOf(name) ?? '',
      }
    })
}
