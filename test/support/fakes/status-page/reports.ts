/** Generates the admin reports of a fake server, with any number of kids, healthy or in trouble. */

import { diagnoseProblems } from '../../../../src/features/admin/report/findings.js'
import { assessHealth } from '../../../../src/features/admin/report/health.js'
import type { MachineReport } from '../../../../src/features/admin/report/machine.js'
import type {
  KidReport,
  OptionReport,
  oldestConnections,
  ServerReport,
} from '../../../../src/features/admin/report/report.js'
import type { StatusSample } from '../../../../src/features/admin/report/samples.js'
import type {
  RequestRecords,
  RequestsReport,
} from '../../../../src/parent/reporting/feature-stats.js'

/** The situations that the fake server can be in. */
export const scenes = ['empty', 'busy', 'trouble', 'stopping', 'errors', 'machine'] as const
export type Scene = (typeof scenes)[number]

export interface FakeServerSpec {
  readonly scene: Scene
  readonly kids: number
  /** Slots per kid. */
  readonly slots?: number
  /** Whether it counts requests, like an HTTP server. */
  readonly requests?: boolean
}

/** An event of the /events stream. */
export interface FakeEvent {
  readonly id: number
  readonly kind: string
  readonly at: number
  readonly [name: string]: unknown
}

const labels = ['GET /', 'GET /report?year=2026&format=pdf', 'POST /orders', 'GET /feed', '']
const second = 1_000
const minute = 60 * second
/** The fake server's uptime. */
const uptimeMs = 3.4 * 24 * 60 * minute
/** The duration of the overload in the `disrupt` scene. */
const overloadMs = 95 * second

/** A deterministic pseudo-random number from 0 to 1. */
function pseudoRandom(seed: number): number {
  const scrambledSeed = Math.sin(seed * 12.9898 + 78.233) * 43_758.5453
  return scrambledSeed - Math.floor(scrambledSeed)
}

export class FakeServer {
  readonly #spec: FakeServerSpec
  readonly #startedAt = Date.now() - uptimeMs

  constructor(spec: FakeServerSpec) {
    this.#spec = spec
  }

  /** The response to `GET /status` for a trusted client. */
  status(now: number): ServerReport & { readonly options: readonly OptionReport[] } {
    const { scene, requests = false } = this.#spec
    const kids = this.#kidReports(now)
    const samples = this.samples(now)
    const lastSample = samples.at(-1) as StatusSample
    const isInTrouble = scene === 'trouble'
    const isFailing = isInTrouble || scene === 'errors'
    const figures = requests
      ? { ...this.#requestsReport(now, isFailing), ...fakeRequestRecords(now, isFailing) }
      : undefined
    const machine = fakeMachine(scene === 'machine')
    const rates = {
      accepted: this.#acceptRateAt(now),
      done: this.#acceptRateAt(now),
      shed: 0,
      lost: 0,
    }
    const report = {
      name: 'shop',
      pid: 30_925,
      version: '1.0.0',
      node: 'v24.11.0',
      phase: 'running',
      ...(scene === 'stopping' ? { phase: 'draining' } : {}),
      url: 'http://127.0.0.1:8000',
      startedAt: this.#startedAt,
      now,
      generation: 3,
      generationSince: now - 47 * minute,
      reloadsDone: 2,
      reloading: false,
      predrain: undefined,
      runningReload: undefined,
      canary: null,
      reloads: isInTrouble
        ? [{ at: now - 4 * minute, ok: false, generation: 3, reason: reloadFailure }]
        : [{ at: now - 47 * minute, ok: true, generation: 3, reason: '' }],
      reloadsFailed: isInTrouble ? 1 : 0,
      reloadsCanceled: 0,
      maxKids: Math.max(16, this.#spec.kids),
      oneCopyHint: undefined,
      suggestedSlots: undefined,
      ...(isInTrouble && {
        lastLostAt: now - 3 * minute,
        lastShedAt: now - minute,
        lastKill: { at: now - 3 * minute, kid: 72, reason: 'hangs' },
      }),
      overloads: isInTrouble ? 1 : 0,
      clients: { refused: 0, dropped: 0 },
      messages: undefined,
      rates: { 1: rates, 10: rates, 60: rates },
      overloadedSince: isInTrouble ? now - overloadMs : 0,
      overloadMode: 'graceful',
      overloadToldSince: isInTrouble ? now - overloadMs : 0,
      overloadedFor: isInTrouble ? overloadMs : 0,
      newestFirst: false,
      projects: [],
      failing: false,
      crashing: false,
      restarting: false,
      crashes: { count: 0, last: undefined },
      programForks: false,
      rss: 71e6,
      load: 0.04,
      zygotes: [],
      kids,
      states: lastSample.states,
      listeners: [
        {
          name: 'web',
          address: '127.0.0.1:8000',
          waiting: lastSample.waiting,
          limit: 2048,
          overflows: 0,
          accepted: lastSample.accepted,
        },
      ],
      counters: {
        accepted: lastSample.accepted,
        done: lastSample.done,
        cut: 0,
        skipped: 0,
        lost: lastSample.lost,
        gaveUp: lastSample.gaveUp,
        lostIdle: 0,
        unanswered: 0,
        empty: 0,
        late: 3,
        failed: 0,
        detached: 0,
        shed: lastSample.shed,
        orders: lastSample.accepted,
        standing: 0,
        rounds: lastSample.accepted,
        spawns: 90,
        deaths: 50,
        meddled: 0,
        abandoned: 0,
        held: lastSample.held,
        logDropped: 0,
        kills: isInTrouble ? { hangs: 3 } : {},
      },
      options: [
        { name: 'handler', value: '/srv/shop/server.mjs', origin: 'flag' },
        { name: 'maxKids', value: String(this.#spec.kids), origin: 'preforkd.config.json' },
        { name: 'stopTimeout', value: '30s', origin: 'default' },
      ],
      requests: figures,
      machine,
      findings: diagnoseProblems({ now, machine, requests: figures }),
    }
    return { ...report, health: assessHealth(report) } as ServerReport & {
      options: readonly OptionReport[]
    }
  }

  #requestsReport(at: number, isInTrouble: boolean): RequestsReport {
    const perSecond = this.#spec.scene === 'empty' ? 0 : this.#acceptRateAt(at) * 3
    return {
      total: 91_223_123,
      perSecond,
      errors5xx: isInTrouble ? 90_212 : 12,
      p50: perSecond === 0 ? null : isInTrouble ? 48.2 : 3.4,
      p99: perSecond === 0 ? null : isInTrouble ? 2_310 : 41.7,
      shareOf5xx: isInTrouble ? 0.083 : 0.0002,
    }
  }

  /** One sample per second for the last 10 minutes, or one per minute for the last day. */
  samples(now: number, after = 0, step = second): StatusSample[] {
    const { scene, requests } = this.#spec
    const lastStepAt = Math.floor(now / step) * step
    const length = step === second ? 600 : 1_440
    const times = Array.from({ length }, (_, i) => lastStepAt - (length - 1 - i) * step)
    const states = this.#stateCounts(now)
    return times
      .map((at) => {
        const isOverloaded = scene === 'trouble' && at > now - overloadMs
        const acceptedCount = this.#acceptedBy(at)
        const heldCount = scene === 'empty' ? 0 : states.busy + Math.round(pseudoRandom(at / 7) * 3)
        const lostCount =
          scene !== 'trouble' ? 0 : at > now - 3 * minute ? 7 : at > now - 8 * minute ? 4 : 1
        return {
          at,
          accepted: acceptedCount,
          done: acceptedCount - heldCount - lostCount,
          shed: isOverloaded ? 12 : 0,
          lost: lostCount,
          held: heldCount,
          gaveUp: 0,
          waiting: isOverloaded ? Math.round(20 + (at - now + overloadMs) / 900) : 0,
          states,
          rss: 71e6,
          kidsRss: this.#spec.kids * 58e6,
          load: 0.04,
          kidsLoad: scene === 'empty' ? 0 : 0.4 * this.#spec.kids,
          missed: scene === 'machine' && at > now - 3 * minute ? 1.2 : 0,
          requests: requests
            ? this.#requestsReport(
                at,
                isOverloaded || (scene === 'errors' && at > now - 14 * minute),
              )
            : undefined,
        }
      })
      .filter(({ at }) => at > after)
  }

  /** The oldest connections of all kids, at most 100. */
  connections(now: number): ReturnType<typeof oldestConnections> {
    return this.#kidReports(now)
      .filter(({ oldest }) => oldest > 0)
      .map(({ number, held, oldest, label }) => ({
        kid: number,
        count: held,
        since: oldest,
        label,
      }))
      .sort((one, other) => one.since - other.since)
      .slice(0, 100)
  }

  /** The retained events. As in a real server, most are kid starts and exits. */
  events(now: number): FakeEvent[] {
    const events: Omit<FakeEvent, 'id'>[] = []
    const addEvent = (ago: number, kind: string, fields: object = {}) =>
      events.push({ kind, at: now - ago, ...fields })
    addEvent(uptimeMs, 'ready')
    for (let i = 0; i < 40; i++) {
      const agoMs = 50 * minute - i * minute
      addEvent(agoMs, 'gone', { kid: i + 1, code: 0, signal: null })
      addEvent(agoMs, 'spawn', { kid: i + 41, pid: 4_000 + i })
      addEvent(agoMs - 200, 'idle', { kid: i + 41 })
    }
    addEvent(47 * minute, 'reload', { generation: 3 })
    if (this.#spec.scene === 'trouble') {
      addEvent(21 * minute, 'overload', { on: true })
      addEvent(20 * minute, 'overload', { on: false })
      addEvent(8 * minute, 'lost', { kid: 61, lost: 3, idle: 1, label: 'GET /report' })
      addEvent(4 * minute, 'reloadFailed', { reason: reloadFailure })
      for (const kid of [70, 71, 72]) {
        addEvent(3 * minute, 'kill', { kid, reason: 'hangs', detail: 'no answer for 30 s' })
        addEvent(3 * minute, 'lost', { kid, lost: 1, idle: 0, label: 'POST /orders' })
        addEvent(3 * minute, 'gone', { kid, code: null, signal: 'SIGKILL' })
      }
      addEvent(overloadMs, 'overload', { on: true })
      addEvent(60 * second, 'shed', { listener: 0, count: 12 })
    }
    events.sort((one, other) => (one.at as number) - (other.at as number))
    return events.map((event, i) => ({ id: i + 1, ...event }) as FakeEvent)
  }

  /** The connections accepted per second at this time. */
  #acceptRateAt(at: number): number {
    const { scene, kids } = this.#spec
    if (scene === 'empty') return 0
    const wave = 1 + 0.3 * Math.sin(at / 90_000)
    return Math.round(12 * kids * wave)
  }

  /** The connections accepted since startup: the integral of the rate. */
  #acceptedBy(at: number): number {
    const { scene, kids } = this.#spec
    if (scene === 'empty') return 7
    const seconds = (at - this.#startedAt) / second
    return Math.round(
      12 * kids * (seconds - 27 * Math.cos(at / 90_000) + pseudoRandom(at / second) / 9),
    )
  }

  #stateCounts(now: number): ServerReport['states'] {
    const states = { pending: 0, idle: 0, ordered: 0, late: 0, busy: 0, leaving: 0, killed: 0 }
    for (const { state } of this.#kidReports(now)) states[state]++
    return states
  }

  #kidReports(now: number): KidReport[] {
    return Array.from({ length: this.#spec.kids }, (_, index) => this.#kidReport(index, now))
  }

  #kidReport(index: number, now: number): KidReport {
    const { scene, slots = 1, requests = false } = this.#spec
    const servedCount = 10_000 + 37 * index
    const number = index + 41
    const moment = Math.floor(now / second)
    const random = pseudoRandom(index + (index % 5 === 0 ? moment : 0))
    const state = this.#stateOf(index, random)
    const heldWhenBusy = state === 'busy' || state === 'late' ? slots : 0
    const heldCount =
      slots > 1 && state === 'idle' ? Math.floor(random * slots * 0.9) : heldWhenBusy
    const label = heldCount > 0 ? (labels[index % labels.length] as string) : ''
    const since = now - Math.round(random * 9 * second) - (state === 'late' ? 12 * second : 0)
    return {
      number,
      index,
      pid: 31_000 + index,
      generation: 3,
      state,
      booked: false,
      held: heldCount,
      slots: state === 'pending' ? 0 : slots,
      parked: scene === 'empty' ? 0 : index % 7,
      waiting: 0,
      detached: 0,
      served: servedCount,
      since,
      label,
      blockedSince: state === 'late' ? since : undefined,
      rss: 5e7 + 1e7 * random,
      cpu: 60_000,
      load: heldCount > 0 ? Math.round(random * 100) / 100 : 0,
      bornAt: now - 47 * minute,
      oldest: heldCount > 0 ? since : 0,
      requests: requests
        ? { total: 91 * servedCount, perSecond: heldCount > 0 ? 36 : 0 }
        : undefined,
    }
  }

  #stateOf(index: number, random: number): KidReport['state'] {
    const { scene } = this.#spec
    if (scene === 'empty') return 'idle'
    if (scene === 'stopping') return 'leaving'
    if (scene !== 'trouble') return random < 0.55 ? 'busy' : 'idle'
    if (index % 19 === 2) return 'late'
    if (index % 37 === 3) return 'pending'
    if (index % 61 === 12) return 'killed'
    return index % 53 === 20 ? 'leaving' : 'busy'
  }
}

function fakeMachine(isBusy: boolean): MachineReport {
  const memory = { limit: 8e9, used: 5.1e9 }
  return isBusy
    ? { cores: 4, used: 0.1, missed: 1.2, loadAverage: 40.3, memory }
    : { cores: 4, used: 1.8, missed: 0, loadAverage: 2.1, memory }
}

/** The failed and slow requests. In trouble, one path fails often. */
function fakeRequestRecords(now: number, isInTrouble: boolean): RequestRecords {
  const record = (path: string, status: number, lasted: number, count = 1) => ({
    path,
    status,
    lasted,
    count,
    kid: 44,
    text: path.replace('*', '8123'),
    since: now - count * second,
    until: now - second,
    at: now - second,
  })
  const slowRequests = [record('GET /report', 200, 2_310, 60), record('GET /orders/*', 200, 180)]
  if (!isInTrouble) return { failed: [], slow: slowRequests }
  return {
    slow: slowRequests,
    failed: [record('POST /orders/*/pay', 502, 31, 840), record('GET /feed', 500, 2, 3)],
  }
}

const reloadFailure =
  'kid 73 ended with code 1 before it was up: <b>SyntaxError</b>: Unexpected token'
