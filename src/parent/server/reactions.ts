/** Turns the parent's notifications into public events, log lines and lifecycle changes. */

import type { ToldEffect } from '../../core/events.js'
import { formatListenAddress } from '../../options/listen-address.js'
import { Tally } from '../kids/tally.js'
import type { ParentEvents } from '../loop/parent-events.js'
import type { PublicEvent } from '../news/events.js'
import {
  blockedLine,
  connections,
  endLine,
  killLine,
  type LogLine,
  lossLine,
  type NewsOf,
  outputLine,
  pauseLine,
} from '../news/log-lines.js'
import { canaryPassedLine, canaryUpLine } from './canary-lines.js'
import type { ConnectionReports } from './connection-reports.js'
import type { Life } from './life.js'
import type { Reloads } from './reloads.js'
import { orDoing, recordOf } from './status.js'

/** The server components that react to notifications. */
interface Parts {
  readonly life: Life
  readonly reloads: Reloads
  readonly reports: ConnectionReports
  /** These connections are logged only as totals. */
  readonly shed: Tally
  readonly cut: Tally
}

/** The reaction to one type of notification. The members are applied in this order. */
interface Reaction<News> {
  /**
   * The public event: its name if the payload is the same, or else the whole event or a function
   * that builds it.
   */
  event?: PublicEvent[0] | PublicEvent | ((news: News, life: Life) => PublicEvent)
  /** The log line. Per-connection notifications have none. */
  log?(news: News, life: Life): LogLine | undefined
  act?(news: News, parts: Parts): void
}

const reactions: { readonly [Type in ToldEffect['type']]: Reaction<NewsOf<Type>> } = {
  order: { event: 'order' },
  done: { event: 'done' },
  skip: { event: 'skip' },
  newestFirst: {
    log: ({ on }) => ['debug', { on }, `kids serve the ${on ? 'newest' : 'oldest'} request first`],
  },
  cut: { event: 'cut', act: ({ count }, { cut }) => cut.add(count) },
  shed: { event: 'shed', act: ({ count }, { shed }) => shed.add(count) },
  up: {
    event: 'idle',
    log: ({ kid }) => ['debug', { kid }, `kid ${kid} is up`],
    act: ({ kid }, { life }) => {
      for (const end of life.deaths.onUp()) life.announcer.write(endLine(end))
      life.onUp(kid)
    },
  },
  leaving: { log: ({ kid, reason }) => ['info', { kid }, `kid ${kid} leaves: ${reason}`] },
  tooSlow: {
    log: ({ kid, detail }) => ['warn', { kid }, `kid ${kid} ${detail}, so it is asked to end`],
    act: ({ kid }, { life }) => life.deaths.onTooSlow(kid),
  },
  unitFailed: {
    log: ({ kid, worker }) => {
      const who = worker === undefined ? 'all its workers have' : `its worker kid ${worker} has`
      return ['warn', { kid }, `kid ${kid} is asked to end: ${who} crashed during the start`]
    },
    act: ({ worker }, { life }) => life.deaths.blame(worker),
  },
  unserved: {
    log: ({ listener }, life) => {
      const at = addressOf(life, listener)
      return life.listeners[listener]?.inherited
        ? ['warn', {}, `nobody serves ${at}, which was handed in: the app does not use LISTEN_FDS`]
        : ['debug', {}, `no program listens at ${at} any more`]
    },
  },
  blocked: { log: (blocked, { parent }) => blockedLine(blocked, recordOf(parent, blocked.kid)) },
  unpark: {
    log: ({ kid, reason }) => {
      if (reason === 'stop') return undefined
      const why = 'too many draining kids hold only idle connections'
      return [
        'info',
        { kid },
        `kid ${kid} ends its idle connections before their grace is over: ${why}`,
      ]
    },
  },
  kill: {
    event: ({ kid, reason, detail }, { parent }) => {
      const { stack = [] } = parent?.doing(kid) ?? {}
      return ['kill', { kid, reason, detail, stack }]
    },
    log: (kill, { parent }) => killLine(kill, recordOf(parent, kill.kid)),
    act: ({ kid, reason }, { life, reports }) => {
      if (reason === 'ready timeout') life.deaths.onTooSlow(kid)
      reports.onEnd(kid)
    },
  },
  lost: {
    event: 'lost',
    // The last kid's death completes the stop in the same step, so check for `stopped` too.
    log: (lost, { parent }) =>
      lossLine(lost, ['leaving', 'stopped'].includes(parent?.state.phase ?? '')),
  },
  gone: { act: ({ kid }, { reports }) => reports.onEnd(kid) },
  detached: {
    act: ({ kid, id, text }, { reports }) =>
      reports.toldBy(kid)?.detached.push({ kid, id, status: text }),
  },
  client: {
    act: ({ kid, seq, text }, { reports }) => reports.toldBy(kid)?.clients.push({ seq, text }),
  },
  reported: { act: ({ kid }, { reports }) => reports.onEnd(kid) },
  shutdownAsked: {},
  overloadBegan: { event: ['overload', { on: true }] },
  overloadEnded: { event: ['overload', { on: false }] },
  listenerRests: {
    log: ({ listener, code }, life) => {
      const at = addressOf(life, listener)
      const what =
        code === 'EAGAIN'
          ? `connections wait at ${at}, but no kid finds one to accept`
          : `accepting at ${at} fails with ${code}: pausing it for 100 ms at a time`
      return ['warn', { code }, what]
    },
  },
  meddled: {},
  spawnsRest: {
    log: ({ early, rest }) => {
      const what = early ? 'die before they are up' : 'misbehave or die as soon as they are up'
      return ['error', {}, `kids ${what}: pausing spawns for ${rest / 1000} s`]
    },
  },
  poolFull: {
    log: ({ kids }) => [
      'warn',
      { kids },
      `all ${kids} kids of maxKids are there, and connections wait`,
    ],
  },
  // No more initial kids will be spawned, so stop waiting for them.
  memoryShort: { act: (_, { life }) => life.ready.settle() },
  resized: {
    log: ({ maxKids }) => ['info', { maxKids }, `resized: at most ${maxKids} kids from now on`],
  },
  reloaded: {
    event: 'reload',
    act: ({ generation }, { reloads }) => reloads.onReloaded(generation),
  },
  reloadFailed: { act: ({ kid }, { reloads }) => void reloads.onFailed(kid) },
  reloadStuck: { act: ({ kid }, { reloads }) => void reloads.onFailed(kid) },
  canaryBegan: {},
  canaryUp: { event: 'canary', log: canaryUpLine },
  canaryPassed: { log: canaryPassedLine },
  canaryFailed: { act: (news, { reloads }) => void reloads.onCanaryFailed(news) },
  canaryAborted: { act: (news, { reloads }) => reloads.onCanaryAborted(news) },
  parked: {
    log: () => ['info', {}, 'parked: draining all kids; connections wait until the next reload'],
  },
  stopped: {
    act: (_, { life, reloads, shed, cut }) => {
      shed.flush()
      cut.flush()
      reloads.abandon('the server has stopped')
      void life.onStopped()
    },
  },
}

/** Creates the callbacks that the parent reports to. */
export function reactionsOf(
  life: Life,
  reloads: Reloads,
  reports: ConnectionReports,
): ParentEvents {
  const { announcer, deaths, attached } = life
  const shed = new Tally((shed) =>
    announcer.write(['warn', { shed }, `shed ${connections(shed)}, because every slot was taken`]),
  )
  const cut = new Tally((cut) =>
    announcer.write(['info', { cut }, `limits have ended ${connections(cut)}`]),
  )
  const parts = { life, reloads, reports, shed, cut }
  // Collect the hooks once: there is a notification for each connection, and most features ignore
  // them.
  const hearing = attached.flatMap((each) => each.hear?.bind(each) ?? [])
  return {
    news: (effect) => {
      // If the handler has not labeled its connections, use the kid's activity to describe what was
      // lost.
      const news =
        effect.type === 'lost'
          ? { ...effect, label: orDoing(life.parent, effect.kid, effect.label) }
          : effect
      const { event, log, act } = reactions[news.type] as Reaction<ToldEffect>
      if (typeof event === 'string') announcer.emit(...([event, news] as PublicEvent))
      else if (typeof event === 'function') announcer.emit(...event(news, life))
      else if (event !== undefined) announcer.emit(...event)
      const line = log?.(news, life)
      if (line !== undefined) announcer.write(line)
      act?.(news, parts)
      for (const hear of hearing) hear(news)
    },
    spawned: (kid, pid) => {
      for (const each of attached) each.spawned?.(kid, pid)
      announcer.emit('spawn', { kid, pid })
    },
    ended: (kid, pid, told) => {
      const isKilled = told.signal === 'SIGKILL' && !told.asked && pid !== undefined
      const outOfMemory = isKilled && attached.some((each) => each.wasOutOfMemory?.(pid))
      const end = { ...told, outOfMemory }
      const { label, wasUp } = recordOf(life.parent, kid)
      for (const each of attached) each.ended?.(kid, end)
      if (end.left?.lives !== undefined)
        life.survivors.set(`process ${pid} (kid ${kid})`, end.left.lives)
      const output = life.parent?.actions.processOf(kid)?.output
      const isWorker = life.parent?.state.kids.get(kid)?.workerOf !== undefined
      const dead = { kid, pid, end, label, output, isWorker }
      reloads.onKidEnded(dead)
      for (const each of deaths.note(dead, wasUp)) announcer.write(endLine(each))
      announcer.emit('gone', { kid, pid, code: end.code, signal: end.signal })
    },
    output: (kid, line) =>
      announcer.write(outputLine(kid, line, life.options.name, announcer.log.hasColors)),
    paused: (pause) => announcer.write(pauseLine(pause)),
    round: () => announcer.emit('round'),
  }
}

function addressOf({ listeners }: Life, listener: number): string {
  const address = listeners[listener]?.address
  return address === undefined ? '' : formatListenAddress(address)
}
