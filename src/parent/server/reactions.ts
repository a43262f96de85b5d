/** Turns the parent's notifications into public events, log lines and lifecycle changes. */

import type { ReportedEffect } from '../../core/events.js'
import { formatListenAddress } from '../../options/listen-address.js'
import { ThrottledCounter } from '../kids/tally.js'
import type { ParentEvents } from '../loop/parent-events.js'
import type { PublicEvent } from '../reporting/events.js'
import { createErrorLog } from '../reporting/guard.js'
import {
  blockedLogLine,
  exitLogLine,
  formatConnections,
  killLogLine,
  type LogLine,
  lostConnectionsLogLine,
  pauseLogLine,
  type ReportedEffectOf,
} from '../reporting/log-lines.js'
import { canaryAcceptedLogLine, canaryUpLogLine } from './canary-lines.js'
import type { ConnectionReports } from './connection-reports.js'
import { DegradationLog } from './degradations.js'
import type { ServerLifecycle } from './lifecycle.js'
import type { Reloads } from './reloads.js'
import { reportRetry, stopAfterLastKid } from './restarts.js'
import { getKidLogInfo, labelOrActivity } from './status.js'

/** The server components that react to notifications. */
interface ServerComponents {
  readonly lifecycle: ServerLifecycle
  readonly reloads: Reloads
  readonly reports: ConnectionReports
  readonly degradations: DegradationLog
  /** These connections are logged only as totals. */
  readonly shed: ThrottledCounter
  readonly cut: ThrottledCounter
}

/** The reaction to one type of notification. The members are applied in this order. */
interface Reaction<Payload> {
  /**
   * The public event: its name if the payload is the same, or else the whole event or a function
   * that builds it.
   */
  event?:
    | PublicEvent[0]
    | PublicEvent
    | ((notification: Payload, lifecycle: ServerLifecycle) => PublicEvent)
  /** The log line. Per-connection notifications have none. */
  log?(notification: Payload, lifecycle: ServerLifecycle): LogLine | undefined
  act?(notification: Payload, components: ServerComponents): void
}

const reactions: { readonly [Type in ReportedEffect['type']]: Reaction<ReportedEffectOf<Type>> } = {
  order: { event: 'order' },
  done: { event: 'done' },
  skip: { event: 'skip' },
  newestFirst: {
    log: ({ on }) => [
      'debug',
      { event: 'overload.queue_order_changed', on },
      `kids serve the ${on ? 'newest' : 'oldest'} request first`,
    ],
  },
  cut: { event: 'cut', act: ({ count }, { cut }) => cut.add(count) },
  shed: { event: 'shed', act: ({ count }, { shed }) => shed.add(count) },
  up: {
    event: 'idle',
    log: ({ kid }) => ['debug', { event: 'kid.up', kid }, `kid ${kid} is up`],
    act: ({ kid }, { lifecycle, degradations }) => {
      for (const end of lifecycle.deaths.onUp()) lifecycle.reporter.write(exitLogLine(end))
      if (lifecycle.parent !== undefined) degradations.onKidUp(lifecycle.parent, kid)
      lifecycle.onUp(kid)
    },
  },
  leaving: {
    log: ({ kid, reason }) => [
      'info',
      { event: 'kid.draining', kid },
      `kid ${kid} leaves: ${reason}; it drains its connections and exits`,
    ],
  },
  tooSlow: {
    log: ({ kid, detail }) => [
      'warn',
      { event: 'kid.start_timed_out', kid },
      `kid ${kid} ${detail}, so it is asked to end`,
    ],
    act: ({ kid }, { lifecycle }) => lifecycle.deaths.onReadyTimeout(kid),
  },
  unitFailed: {
    log: ({ kid, worker }) => {
      const subject = worker === undefined ? 'all its workers have' : `its worker kid ${worker} has`
      return [
        'warn',
        { event: 'cluster.start_failed', kid },
        `kid ${kid} is asked to end: ${subject} crashed during the start`,
      ]
    },
    act: ({ worker }, { lifecycle }) => lifecycle.deaths.blame(worker),
  },
  unserved: {
    log: ({ listener }, lifecycle) => {
      const address = listenerAddress(lifecycle, listener)
      return lifecycle.listeners[listener]?.inherited
        ? [
            'warn',
            { event: 'listener.activation_unused' },
            `nobody serves ${address}, which was handed in: it comes from socket activation, but the app does not use LISTEN_FDS`,
          ]
        : [
            'debug',
            { event: 'listener.unused' },
            `no program listens at ${address} any more: the app has closed its server`,
          ]
    },
  },
  blocked: {
    log: (blocked, { parent }) => blockedLogLine(blocked, getKidLogInfo(parent, blocked.kid)),
  },
  unpark: {
    log: ({ kid, reason }) => {
      if (reason === 'stop') return undefined
      const why = 'too many draining kids hold only idle connections'
      return [
        'info',
        { event: 'kid.idle_connections_closed', kid },
        `kid ${kid} ends its idle connections before their grace is over: ${why}`,
      ]
    },
  },
  kill: {
    event: ({ kid, reason, detail }, { parent }) => {
      const { stack = [] } = parent?.getKidActivity(kid) ?? {}
      return ['kill', { kid, reason, detail, stack }]
    },
    log: (kill, { parent }) => killLogLine(kill, getKidLogInfo(parent, kill.kid)),
    act: ({ kid, reason }, { lifecycle, reports }) => {
      if (reason === 'ready timeout') lifecycle.deaths.onReadyTimeout(kid)
      reports.finish(kid)
    },
  },
  lost: {
    event: 'lost',
    // The last kid's death completes the stop in the same step, so check for `stopped` too.
    log: (lost, { parent }) =>
      lostConnectionsLogLine(lost, ['leaving', 'stopped'].includes(parent?.state.phase ?? '')),
  },
  gone: { act: ({ kid }, { reports }) => reports.finish(kid) },
  detached: {
    act: ({ kid, id, text }, { reports }) =>
      reports.pendingReportOf(kid)?.detached.push({ kid, id, status: text }),
  },
  client: {
    act: ({ kid, seq, text }, { reports }) =>
      reports.pendingReportOf(kid)?.clients.push({ seq, text }),
  },
  heap: {},
  reported: { act: ({ kid }, { reports }) => reports.finish(kid) },
  shutdownAsked: {},
  overloadBegan: { event: ['overload', { on: true }] },
  overloadEnded: { event: ['overload', { on: false }] },
  listenerRests: {
    log: ({ listener, code }, lifecycle) => {
      const address = listenerAddress(lifecycle, listener)
      const message =
        code === 'EAGAIN'
          ? `connections wait at ${address}, but no kid finds one to accept`
          : `accepting at ${address} fails with ${code}: pausing it for 100 ms at a time`
      return [
        'warn',
        { event: code === 'EAGAIN' ? 'listener.contended' : 'listener.accept_failed', code },
        message,
      ]
    },
  },
  distrustDepth: {
    log: ({ listener }, lifecycle) => [
      'warn',
      { event: 'listener.backlog_unreliable' },
      `ignoring the backlog length of ${listenerAddress(lifecycle, listener)}: the kernel reports 0 while connections wait, so they are accepted one at a time`,
    ],
  },
  meddled: {},
  spawnsRest: {
    log: ({ early, rest }) => {
      const message = early ? 'die before they are up' : 'misbehave or die as soon as they are up'
      return [
        'error',
        { event: early ? 'pool.start_failures' : 'pool.crash_loop' },
        `kids ${message}: pausing spawns for ${rest / 1000} s`,
      ]
    },
  },
  startFailed: { act: ({ retryInMs }, { lifecycle }) => void reportRetry(lifecycle, retryInMs) },
  finished: { act: ({ failures }, { lifecycle }) => stopAfterLastKid(lifecycle, failures) },
  poolFull: {
    log: ({ kids }) => [
      'warn',
      { event: 'pool.full', kids },
      `all ${kids} kids of maxKids are there, and connections wait: the pool has reached its maximum size`,
    ],
  },
  // No more initial kids will be spawned, so stop waiting for them.
  memoryShort: { act: (_, { lifecycle }) => lifecycle.ready.settle() },
  resized: {
    log: ({ maxKids }) => [
      'info',
      { event: 'pool.resized', maxKids },
      `resized: at most ${maxKids} kids from now on`,
    ],
  },
  reloaded: {
    event: ({ generation }) => ['reload', { generation }],
    act: (notification, { reloads }) => reloads.onReloaded(notification),
  },
  reloadFailed: { act: ({ kid }, { reloads }) => void reloads.onFailed(kid) },
  reloadStuck: { act: ({ kid }, { reloads }) => void reloads.onFailed(kid) },
  thawed: {
    log: ({ kid }) => [
      'info',
      { event: 'pool.unfrozen', kid },
      `the pool is no longer frozen: kid ${kid} has started`,
    ],
    act: (_, { lifecycle: { parent } }) => parent?.releases.clearRejection(parent.state),
  },
  canaryBegan: {},
  canaryUp: { event: 'canary', log: canaryUpLogLine },
  canaryAccepted: { log: canaryAcceptedLogLine },
  canaryFailed: { act: (notification, { reloads }) => void reloads.onCanaryFailed(notification) },
  canaryAborted: { act: (notification, { reloads }) => reloads.onCanaryAborted(notification) },
  parked: {
    log: () => [
      'info',
      { event: 'server.parked' },
      'parked: draining all kids; connections wait until the next reload',
    ],
  },
  stopped: {
    act: (_, { lifecycle, reloads, shed, cut }) => {
      shed.flush()
      cut.flush()
      reloads.abandon('the server has stopped')
      void lifecycle.onStopped()
    },
  },
}

/** Creates the callbacks that the parent reports to. */
export function createParentEvents(
  lifecycle: ServerLifecycle,
  reloads: Reloads,
  reports: ConnectionReports,
): ParentEvents {
  const { reporter, deaths } = lifecycle
  const { hooks, programs, memory } = lifecycle.features
  const shedCounter = new ThrottledCounter((shedCounter) =>
    reporter.write([
      'warn',
      { event: 'connections.shed', shed: shedCounter },
      `shed ${formatConnections(shedCounter)}, because every slot was taken`,
    ]),
  )
  const cutCounter = new ThrottledCounter((cutCounter) =>
    reporter.write([
      'info',
      { event: 'connections.cut', cut: cutCounter },
      `limits have ended ${formatConnections(cutCounter)}: closed for exceeding a timeout or another limit`,
    ]),
  )
  const degradations = new DegradationLog((warning) =>
    reporter.logger.warn({ event: 'host.degraded' }, warning),
  )
  const components = {
    lifecycle,
    reloads,
    reports,
    degradations,
    shed: shedCounter,
    cut: cutCounter,
  }
  // Collect the hooks once: there is a notification for each connection, and most features ignore
  // them.
  const eventHooks = hooks.flatMap((each) => each.onEvent?.bind(each) ?? [])
  return {
    onEffect: (effect) => {
      // If the handler has not labeled its connections, use the kid's activity to describe what was
      // lost.
      const notification =
        effect.type === 'lost'
          ? { ...effect, label: labelOrActivity(lifecycle.parent, effect.kid, effect.label) }
          : effect
      const { event, log, act } = reactions[notification.type] as Reaction<ReportedEffect>
      if (typeof event === 'string') reporter.emit(...([event, notification] as PublicEvent))
      else if (typeof event === 'function') reporter.emit(...event(notification, lifecycle))
      else if (event !== undefined) reporter.emit(...event)
      const line = log?.(notification, lifecycle)
      if (line !== undefined) reporter.write(line)
      act?.(notification, components)
      for (const onEvent of eventHooks) onEvent(notification)
    },
    spawned: (kid, pid) => {
      programs?.onKidSpawned(kid, pid)
      reporter.emit('spawn', { kid, pid })
    },
    ended: (kid, pid, exit) => {
      const isKilled = exit.signal === 'SIGKILL' && !exit.wasRequested && pid !== undefined
      const outOfMemory = isKilled && memory?.wasOutOfMemory(pid) === true
      const end = { ...exit, outOfMemory }
      const { label, wasUp } = getKidLogInfo(lifecycle.parent, kid)
      for (const feature of hooks) feature.ended?.(kid, end)
      if (end.unreaped?.isAlive !== undefined)
        lifecycle.survivors.set(`process ${pid} (kid ${kid})`, end.unreaped.isAlive)
      const output = lifecycle.parent?.actions.processOf(kid)?.output
      const isWorker = lifecycle.parent?.state.kids.get(kid)?.workerOf !== undefined
      const deadKid = { kid, pid, end, label, output, isWorker }
      reloads.onKidEnded(deadKid)
      for (const exitedKid of deaths.record(deadKid, wasUp)) reporter.write(exitLogLine(exitedKid))
      if (!wasUp) lifecycle.onEarlyDeath(deadKid)
      reporter.emit('gone', { kid, pid, code: end.code, signal: end.signal })
    },
    output: (kid, line) => reporter.writeOutput(kid, line, lifecycle.options.name),
    outputFailed: createErrorLog(reporter.logger, "logging a kid's output"),
    paused: (pause) => reporter.write(pauseLogLine(pause)),
    round: () => reporter.emit('round'),
  }
}

function listenerAddress({ listeners }: ServerLifecycle, listener: number): string {
  const address = listeners[listener]?.address
  return address === undefined ? '' : formatListenAddress(address)
}
