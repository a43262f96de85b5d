/**
 * The fields that clients of the `status` address see without `statusFull`. Any other field is
 * private, at any depth. List a field only if it cannot tell what the server and its clients do,
 * where it runs, or why something failed: no paths, labels, pids, addresses or error texts.
 * event-feed.ts has the list for `/events`.
 */

import type { ListenerStatus } from '../../../parent/server/status.js'
import { closeReasons } from '../../../protocol/close-reasons.js'
import type { ReleaseReport } from './canary.js'
import { zeroKillsByReason } from './metrics.js'
import type { FieldList } from './pick-fields.js'
import type { KidReport, oldestConnections, ServerReport } from './report.js'
import type { StatusSample } from './samples.js'

/** For a counter by reason. */
function listReasons(reasons: readonly string[]): Record<string, true> {
  return Object.fromEntries(reasons.map((reason) => [reason, true]))
}

/** A kid in `/status`, `/kids` and `/kids/N`. */
export const publicKidFields = {
  number: true,
  index: true,
  generation: true,
  state: true,
  booked: true,
  held: true,
  slots: true,
  hasSlotLimit: true,
  parked: true,
  waiting: true,
  detached: true,
  served: true,
  since: true,
  blockedSince: true,
  bornAt: true,
  rss: true,
  cpu: true,
  load: true,
  oldest: true,
  finished: true,
  eventLoop: { utilization: true, delay: true, busy: true },
  requests: { total: true, perSecond: true },
  failed: true,
  recent: { total: true, failed: true },
} as const satisfies FieldList<KidReport>

/** Not `name`, because an unnamed listener is named after its address. */
export const publicListenerFields = {
  waiting: true,
  limit: true,
  overflows: true,
  accepted: true,
} as const satisfies FieldList<ListenerStatus>

const stateFields = {
  pending: true,
  idle: true,
  ordered: true,
  late: true,
  busy: true,
  leaving: true,
  killed: true,
} as const satisfies FieldList<ServerReport['states']>

/** Not `failed` and `slow`, whose paths may contain tokens. */
const requestFields = {
  total: true,
  perSecond: true,
  p50: true,
  p99: true,
  errors5xx: true,
  shareOf5xx: true,
} as const satisfies FieldList<ServerReport['requests']>

const counterFields = {
  accepted: true,
  done: true,
  cut: true,
  skipped: true,
  gaveUp: true,
  lost: true,
  lostIdle: true,
  unanswered: true,
  empty: true,
  late: true,
  failed: true,
  detached: true,
  shed: true,
  orders: true,
  standing: true,
  rounds: true,
  spawns: true,
  deaths: true,
  kills: listReasons(Object.keys(zeroKillsByReason)),
  meddled: true,
  abandoned: true,
  held: true,
  logDropped: true,
} as const satisfies FieldList<ServerReport['counters']>

const comparedReleaseFields = {
  generation: true,
  requests: true,
  errors: true,
  unanswered: true,
  crashes: true,
  kids: true,
  errorRate: true,
  p50: true,
  p99: true,
  rssPerKid: true,
} as const satisfies FieldList<ReleaseReport>

const rateFields = { accepted: true, done: true, shed: true, lost: true } as const

/** `/status`. redact.ts derives `findings` and `health` from these. */
export const publicServerFields = {
  name: true,
  phase: true,
  failing: true,
  crashing: true,
  restarting: true,
  crashes: { count: true, last: { at: true, kid: true } },
  programForks: true,
  now: true,
  startedAt: true,
  generation: true,
  generationSince: true,
  reloading: true,
  runningReload: true,
  reloads: { at: true, ok: true, generation: true, isRollback: true, isCanceled: true },
  reloadsDone: true,
  reloadsFailed: true,
  reloadsCanceled: true,
  release: { rejected: true, failed: true, frozen: true, thawsOnStart: true },
  canary: {
    durationMs: true,
    since: true,
    movedClientsAt: true,
    new: comparedReleaseFields,
    old: comparedReleaseFields,
  },
  upgrade: { state: true, at: true },
  predrain: { kid: true, leftMs: true },
  lastLostAt: true,
  lastShedAt: true,
  lastKill: { at: true, kid: true, reason: true },
  maxKids: true,
  oneCopyHint: true,
  suggestedSlots: true,
  overloadMode: true,
  overloads: true,
  overloadedSince: true,
  overloadToldSince: true,
  overloadedFor: true,
  newestFirst: true,
  rss: true,
  load: true,
  machine: {
    cores: true,
    used: true,
    missed: true,
    loadAverage: true,
    memory: { limit: true, used: true },
  },
  clients: { dropped: true, refused: true },
  counters: counterFields,
  rates: { 1: rateFields, 10: rateFields, 60: rateFields },
  states: stateFields,
  kids: publicKidFields,
  zygotes: { generation: true },
  listeners: publicListenerFields,
  requests: requestFields,
  failedConnections: { total: true, share: true },
  keepAliveCloses: listReasons(closeReasons),
  refused: { allowFrom: true, maxPerClient: true },
  messages: {
    received: { messages: true, bytes: true },
    sent: { messages: true, bytes: true },
    waiting: true,
    dropped: true,
  },
  schedule: {
    expression: true,
    timeZone: true,
    nextAt: true,
    runningSince: true,
    lastRun: { startedAt: true, durationMs: true, outcome: true, code: true, signal: true },
  },
  leak: { at: true, kid: true },
} as const satisfies FieldList<ServerReport>

/** `/connections`. */
export const publicConnectionFields = {
  kid: true,
  count: true,
  since: true,
} as const satisfies FieldList<ReturnType<typeof oldestConnections>>

/** `/samples`. */
export const publicSampleFields = {
  at: true,
  accepted: true,
  done: true,
  shed: true,
  lost: true,
  gaveUp: true,
  held: true,
  states: stateFields,
  waiting: true,
  rss: true,
  kidsRss: true,
  load: true,
  kidsLoad: true,
  missed: true,
  requests: requestFields,
  peaks: {
    connectionsPerSecond: true,
    requestsPerSecond: true,
    p99: true,
    percentOf5xx: true,
    waiting: true,
    held: true,
    kidsLoad: true,
    missed: true,
  },
} as const satisfies FieldList<StatusSample>
