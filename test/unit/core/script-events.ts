/** The verbs of the core's scripts, and the events that they stand for. */

import { strict as assert } from 'node:assert'
import type { Effect, Event } from '../../../src/core/events.js'
import type { Scenario } from './scenario.js'

/** An event as a script writes it: `kid2 failsToAccept code=EMFILE`, or `runFor 100ms`. */
class Phrase {
  readonly verb: string
  /** The words after the verb. */
  readonly words: readonly string[]
  readonly #text: string

  constructor(text: string) {
    const [verb = '', ...words] = text.replace(/^kid\d+ /, '').split(' ')
    this.verb = verb
    this.words = words
    this.#text = text
  }

  get kid(): number {
    return Number(this.#read(/^kid(\d+) /))
  }

  get listener(): number {
    return Number(/ listener(\d+)/.exec(this.#text)?.[1] ?? 0)
  }

  get connectionCount(): number {
    return Number(this.#read(/ (\d+)\b/))
  }

  get durationMs(): number {
    return Number(this.#read(/ (\d+)ms\b/))
  }

  has(name: string): boolean {
    return this.words.some((word) => word.split('=')[0] === name)
  }

  string(name: string): string {
    return this.#read(new RegExp(` ${name}=(\\S+)`))
  }

  number(name: string): number {
    return Number(this.string(name))
  }

  bytes(name: string): number {
    return Number(this.#read(new RegExp(` ${name}=(\\d+)MB`))) * 1e6
  }

  #read(pattern: RegExp): string {
    return pattern.exec(this.#text)?.[1] ?? assert.fail(`"${this.#text}" lacks ${pattern}`)
  }
}

const capabilityWords: Readonly<Record<string, string>> = {
  standingOrders: 'next',
  clientReports: 'clients',
  extraConnections: 'more',
}

/** Returns the words as a kid sends them: `idle slots=1 supports=standingOrders` is `idle 1 next`. */
export function toProtocolWords(words: readonly string[]): string[] {
  return words
    .map((word) => word.replace(/^\w+=|"/g, ''))
    .map((word) => capabilityWords[word] ?? word)
}

/** The verbs that stand for exactly one event. */
const eventByVerb: Readonly<Record<string, (phrase: Phrase, scenario: Scenario) => Event>> = {
  // What the parent observes.
  tick: () => ({ type: 'tick' }),
  listenerReadable: ({ listener }) => ({ type: 'readable', listener }),
  taskLimit: (phrase) => ({ type: 'taskLimit', kidsThatFit: phrase.number('kidsThatFit') }),
  traffic: (phrase, { now }) => ({
    type: 'traffic',
    lastAt: now,
    responses: phrase.number('responses'),
  }),
  memoryReading: (phrase) => ({
    type: 'memory',
    memory: {
      limit: phrase.bytes('limit'),
      used: phrase.bytes('perKid'),
      kidsTotalBytes: phrase.bytes('perKid'),
      kidAverageBytes: phrase.bytes('perKid'),
      isFull: phrase.has('isFull'),
    },
  }),

  // Reloads and upgrades.
  reload: (_, { state }) => ({ type: 'reload', settings: state.settings }),
  reloadWithCheck: (_, { state }) => ({
    type: 'reload',
    settings: state.settings,
    check: { durationMs: 0 },
  }),
  reloadWithCanary: ({ durationMs }, { state }) => ({
    type: 'reload',
    settings: state.settings,
    check: { durationMs },
  }),
  reloadWithLeaveTimeout: ({ durationMs }, { state }) => ({
    type: 'reload',
    settings: { ...state.settings, leaveTimeout: durationMs, limitsLastJob: true },
  }),
  reloadThatDrainsFirst: (_, { state }) => ({
    type: 'reload',
    settings: state.settings,
    drainsFirst: true,
  }),
  reloadAsOneCopy: (_, { state }) => ({
    type: 'reload',
    settings: { ...state.settings, reloadStep: 0, startKids: 1, minKids: 1, maxKids: 1 },
  }),
  reloadQueued: () => ({ type: 'reloadQueued' }),
  abortCanary: () => ({ type: 'abortCanary', reason: 'asked' }),
  freezePool: (phrase) => ({ type: 'freeze', thawsOnStart: phrase.has('thawsOnStart') }),
  upgradeBegins: () => ({ type: 'upgrading', on: true }),
  upgradeNeedsExit: () => ({ type: 'parkAfterPredrain' }),
  upgradeFails: () => ({ type: 'upgrading', on: false }),
  changeEnds: () => ({ type: 'changeEnded' }),
  changeIsUrgent: () => ({ type: 'skipPredrain' }),
  handOverToNewParent: () => ({ type: 'handOver' }),

  // Other requests of an operator or a feature.
  resize: (phrase) => ({ type: 'resize', by: phrase.number('by') as 1 | -1 }),
  scheduledRun: () => ({ type: 'run' }),
  parkServer: () => ({ type: 'park' }),
  pingAll: () => ({ type: 'pingAll' }),
  operatorSheds: (phrase) => ({
    type: 'shedConnections',
    listener: phrase.listener,
    count: phrase.number('count'),
  }),
  recycleRequested: ({ kid }) => ({ type: 'recycle', kid }),
  reportRequested: ({ kid }) => ({ type: 'ask', kid }),
  killRequested: ({ kid }) => ({ type: 'kill', kid }),
  inspectionBegins: ({ kid }) => ({ type: 'inspected', kid, on: true }),
  inspectionEnds: ({ kid }) => ({ type: 'inspected', kid, on: false }),

  // What happens to a kid.
  exceedsMaxRss: ({ kid }) => ({ type: 'recycle', kid, reason: 'maxRss: 300 MB' }),
  leaksAndMustDrainFirst: ({ kid }) => ({
    type: 'recycle',
    kid,
    reason: 'leak',
    urgency: 'drain first',
  }),
  violatesProtocol: ({ kid }) => ({ type: 'protocolViolation', kid, detail: 'no line' }),
  isSuspendedBySignal: ({ kid }) => ({ type: 'stopped', kid, bySignal: true }),
  succeeds: ({ kid }) => ({ type: 'succeeded', kid }),
  hangsUp: ({ kid }) => ({ type: 'hangup', kid }),
  commandUnsent: createUnsentEvent,
  orderUnsent: (phrase) => ({ ...createUnsentEvent(phrase), seq: phrase.number('seq') }),

  // What an app does.
  startsServing: ({ kid, listener }) => ({ type: 'listeningChanged', kid, listener, on: true }),
  stopsServing: (phrase) => {
    const { kid, listener } = phrase
    const event = { type: 'listeningChanged', kid, listener, on: false } as const
    return phrase.has('atOnce') ? { ...event, atOnce: true } : event
  },
  sendsAppReady: ({ kid }) => ({ type: 'appReady', kid }),
  forksWorker: (phrase) => {
    const [awaitsReadyMessage, isTrialRun] = [phrase.has('waitReady'), phrase.has('trial')]
    const rules = { hasClients: true, awaitsReadyMessage, isTrialRun, oldParentWorkerCount: 0 }
    return { type: 'fork', kid: phrase.kid, index: 0, listeners: [], rules }
  },
}

function createUnsentEvent(phrase: Phrase): Extract<Event, { type: 'unsent' }> {
  return { type: 'unsent', kid: phrase.kid, reason: phrase.string('pipe') as 'full' | 'gone' }
}

/** The verbs that also need the scenario's clock, backlogs or open orders. */
const actionByVerb: Readonly<Record<string, (phrase: Phrase, scenario: Scenario) => Effect[]>> = {
  // `testScripts` applies these two when it creates the scenario.
  startWithoutKids: () => [],
  kidsSupport: () => [],

  turn: (_, scenario) => scenario.turn(),
  runFor: ({ durationMs }, scenario) => scenario.advance(durationMs),
  runWithTicksFor: (phrase, scenario) =>
    scenario.advanceSeconds(phrase.durationMs / 1_000, phrase.number('blockedKid')),
  connect: ({ connectionCount, listener }, scenario) => scenario.arrive(connectionCount, listener),
  gracefulStop: (_, scenario) => scenario.stop(),
  quickStop: (_, scenario) => scenario.stop(false),
  parentHasShed: (phrase, scenario) => {
    const event = { type: 'shed', listener: 0, count: phrase.number('count') } as const
    scenario.backlogs[0] = (scenario.backlogs[0] ?? 0) - event.count
    return scenario.dispatch(phrase.has('code') ? { ...event, code: phrase.string('code') } : event)
  },

  sends: ({ kid, words }, scenario) => scenario.receiveLine(kid, toProtocolWords(words).join(' ')),
  accepts: ({ kid, connectionCount }, scenario) => scenario.answerOrder(kid, connectionCount),
  failsToAccept: (phrase, scenario) => {
    const acceptedCount = phrase.has('accepted') ? phrase.number('accepted') : 0
    return scenario.failOrder(phrase.kid, phrase.string('code'), acceptedCount)
  },
  finishesConnection: ({ kid }, scenario) => scenario.finishConnection(kid),
  dies: (phrase, scenario) =>
    scenario.reap(phrase.kid, phrase.has('exitCode') ? phrase.number('exitCode') : undefined),
  exitsAsWorker: (phrase, scenario) => {
    const [isCrash, isReplaced] = [phrase.has('crashed'), phrase.has('replaced')]
    const effects = scenario.dispatch({ type: 'workerExit', kid: phrase.kid, isCrash, isReplaced })
    return [...effects, ...scenario.reap(phrase.kid)]
  },
}

/** Delivers one event of a script to the core, and returns its effects. */
export function runEvent(scenario: Scenario, text: string): Effect[] {
  const phrase = new Phrase(text)
  const event = eventByVerb[phrase.verb]?.(phrase, scenario)
  if (event !== undefined) return scenario.dispatch(event)
  return actionByVerb[phrase.verb]?.(phrase, scenario) ?? assert.fail(`unknown verb in "${text}"`)
}
