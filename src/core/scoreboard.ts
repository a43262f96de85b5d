/** The parent's whole memory: kids, listeners and counters. Made once, and changed only by the step function. */

import { InternalError } from '../errors.js'
import type { Canary } from './canary/canary-record.js'
import { newCounters } from './counters.js'
import type { Kid } from './kids/kid-record.js'
import { newRestartBudget, noFaults } from './kids/restart-budget.js'
import { type ListenerState, newListenerState } from './listeners/listener-record.js'
import type { KidNumber, ListenerNumber } from './numbers.js'
import type { Memory } from './pool/memory.js'
import { newLull, newRhythm } from './pool/pool.js'
import type { CoreSettings } from './settings.js'

/** What a server does. */
export type Phase =
  | 'running' // kids start or serve
  | 'parked' // no kids, the listeners are kept
  | 'draining' // a graceful stop serves the connections that wait
  | 'leaving' // the listeners are closed, kids finish
  | 'stopped' // every kid has ended

/** The whole state. Each group belongs to one file. Fields that several files change stand outside the groups. */
export interface State extends ReturnType<typeof newState> {}

const never = Number.POSITIVE_INFINITY

/** The state of a server that has not done anything yet. */
export function newState(settings: CoreSettings, firstKid: KidNumber = 1) {
  return {
    settings,
    phase: 'running' as Phase,
    kids: new Map<KidNumber, Kid>(),
    listeners: settings.depthKnown.map((known, number) => newListenerState(number, known)),
    /** The listener that comes first in the next round. */
    nextListener: 0 as ListenerNumber,
    counters: newCounters(),
    /** The next numbers for kids and orders, and the highest `lastIdle` of a kid. */
    numbers: { nextKid: firstKid, nextSeq: 1, lastIdle: 0 },
    /** When the next turn is needed, even if nothing happens until then. Found at the end of each turn. */
    due: never,
    /** When the last step was taken, and when the parent last woke from a sleep. Used by clock.ts. */
    lastStep: 0,
    wokeAt: Number.NEGATIVE_INFINITY,
    /** When to look next whether the event loops of kids turn. Belongs to hanging.ts. */
    nextLook: never,
    /** The state of the pool. Belongs to sizing.ts. */
    pool: {
      /** How many first kids must still be spawned. */
      firstKids: settings.startKids,
      /** Whether any kid has ever been up. A pool that starts without kids does not have to show first that kids come up. */
      everUp: settings.startKids === 0,
      /** When a kid was last spawned. */
      lastSpawn: Number.NEGATIVE_INFINITY,
      budget: newRestartBudget(),
      faults: noFaults(),
      rhythm: newRhythm(),
      /** How many connections kids have taken since the last turn for which they had no slot. */
      excess: 0,
      lull: newLull(),
      /** Whether it was reported that the pool has its largest size. */
      saidFull: false,
      /** What is known of the memory; undefined if it does not limit the pool. */
      memory: undefined as Memory | undefined,
      /** Whether it was reported that it does. */
      saidShort: false,
      /** While a kid with a lower number is up, the pool is frozen. Belongs to freeze.ts. */
      frozenBefore: 0 as KidNumber,
    },
    /** Overload: connections wait, and no kid can accept them. Belongs to overload.ts. */
    overload: {
      /** When the present overload began; undefined if there is none. */
      began: undefined as number | undefined,
      /** Since when clients wait although no kid is free or starting. Late kids may have room. */
      unattendedSince: undefined as number | undefined,
      /** When there was last an overload. */
      lastSeen: 0,
      /** Whether a slot has been free since then. */
      hadRoom: true,
      /** When the reported overload began; undefined if none is reported. */
      announced: undefined as number | undefined,
      /** Milliseconds of overload so far, without the present period. */
      total: 0,
      /** When kids were last told of pressure, and whether that was in the present period. */
      pressedAt: Number.NEGATIVE_INFINITY,
      pressed: false,
    },
    /** Whether clients are giving up, so that requests are queued in kids. Belongs to newest-first.ts. */
    isNewestFirst: false,
    /** Whether a program has ever forked. Otherwise a turn need not search for units. */
    hasUnits: false,
    /** The generations of kids. Belongs to generations.ts. */
    generations: {
      /** The generation of new kids, and the last number that was given to a generation. */
      current: 1,
      last: 1,
      /** The last generation of which a kid has been up; 0 if there is none. */
      proven: 0,
      /** The generations whose program forks, of the current one and the one before. */
      forking: [] as readonly number[],
      reload: undefined as Reload | undefined,
      /** The release that is under test. Belongs to canary.ts. */
      canary: undefined as Canary | undefined,
    },
    /** When the last request came, and how many responses kids have counted. For canary.ts. */
    traffic: { lastAt: Number.NEGATIVE_INFINITY, responses: 0 },
    /** How the server ends. Belongs to stopping.ts. */
    ending: {
      /** When the stop began. */
      since: never,
      /** While stopping: every kid must be gone by then. */
      stopBy: never,
      /** Nobody waits for what kids have. */
      isQuick: false,
      /** None of the first kids came up, and the server has stopped itself. */
      gaveUp: false,
      /** Another parent serves the listeners now. */
      handedOver: false,
    },
  }
}

/** A reload that is under way. */
export interface Reload {
  /** The old generation and settings. */
  from: number
  settings: CoreSettings
  /** Whether a new kid has been up. */
  up: boolean
  /** How many of the new ones may be starting at once. */
  most: number
  /** How many did not come up since the last that did. */
  failures: number
  /** When all clients go to the new ones together. */
  switchAt: number | undefined
  /** It has failed its check and cannot be taken back. It replaces no further kid. */
  isHalted: boolean
}

/**
 * The record of a kid. Throws InternalError for an unknown number, because the parent only uses numbers of its own kids.
 */
export function kidOf(state: State, number: KidNumber): Kid {
  const kid = state.kids.get(number)
  if (kid === undefined) throw new InternalError(`no kid ${number} in the scoreboard`)
  return kid
}

/** The record of a listener. */
export function listenerOf(state: State, number: ListenerNumber): ListenerState {
  const listener = state.listeners[number]
  if (listener === undefined) throw new InternalError(`no listener ${number}`)
  return listener
}

/** Whether the server has closed its listeners, and opens no more. */
export function hasClosedAll({ phase }: State): boolean {
  return phase === 'leaving' || phase === 'stopped'
}

/** Whether a kid can be asked about its connections: who the clients are, and what those that are detached do. */
export function mayAsk(kid: Kid): boolean {
  const hasNews = kid.detached > 0 || (kid.tellsClients && kid.held > 0)
  return hasNews && kid.stage !== 'killed' && !kid.hungUp
}

/** Whether a turn needs the length of this listener's backlog. */
export function wantsDepth(state: State, number: ListenerNumber, now: number): boolean {
  const listener = listenerOf(state, number)
  if (!listener.open || listener.watched || !state.settings.commanded) return false
  // While the server stops, connections may still wait at a listener that rests. They must be served.
  return now >= listener.restUntil || state.phase === 'draining'
}
