/**
 * A small script language for testing the core. Each step is an event, followed by a colon and the
 * expected effects; without a colon, no effect is expected. Text in parentheses is a comment.
 */

import t from 'tap'
import type { Effect } from '../../../src/core/events.js'
import { isInCrashLoop } from '../../../src/core/pool/crash-loop.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { Scenario } from './scenario.js'

/**
 * Settings and a script. The kids are already up, unless the script starts with `begin`. A first
 * step such as `up next` lists their capabilities.
 */
export type ScriptCase = readonly [settings: Partial<CoreSettings>, story: string]

/** The settings of an app that uses node:cluster. */
export const forking = {
  startKids: 1,
  startsFirstKidAlone: true,
  readyTimeout: Number.POSITIVE_INFINITY,
}

/** The first steps with such an app: kid 1 is up as its primary, with kid 2 as its worker. */
export const unitIsUp = `
  begin; turn: watch, spawn 1; 1 forks: spawn 2; 1 says idle 1 pings; 2 opens;
  pass 100: up 2, up 1`

/** Repeats steps for the kids from `first` to `last`. `N` is the kid, and `M` the next one. */
export function forKids(first: number, last: number, steps: string): string {
  return Array.from({ length: last - first + 1 }, (_, index) =>
    steps.replace(/\bN\b/g, `${first + index}`).replace(/\bM\b/g, `${first + index + 1}`),
  ).join(';')
}

/** The action for each first word of a step. A leading number selects a kid. */
const actions: Readonly<
  Record<string, (scenario: Scenario, words: readonly string[], kid: number) => Effect[]>
> = {
  begin: () => [],
  up: () => [],
  turn: (scenario) => scenario.turn(),
  come: (scenario, [count = '1', , listener = '0']) =>
    scenario.arriveAndTurn(Number(count), Number(listener)),
  arrive: (scenario, [count = '1', , listener = '0']) =>
    scenario.arrive(Number(count), Number(listener)),
  pass: (scenario, [milliseconds]) => scenario.advance(Number(milliseconds)),
  stop: (scenario) => scenario.stop(),
  quit: (scenario) => scenario.stop(false),
  reload: (scenario) => scenario.dispatch({ type: 'reload', settings: scenario.state.settings }),
  resize: (scenario, [by]) => scenario.dispatch({ type: 'resize', by: Number(by) as 1 | -1 }),
  run: (scenario) => scenario.dispatch({ type: 'run' }),
  park: (scenario) => scenario.dispatch({ type: 'park' }),
  readable: (scenario) => scenario.dispatch({ type: 'readable', listener: 0 }),
  shedConnections: (scenario, [count]) =>
    scenario.dispatch({ type: 'shedConnections', listener: 0, count: Number(count) }),
  shed: (scenario, [count, code]) => {
    const shedEvent = { type: 'shed', listener: 0, count: Number(count) } as const
    scenario.backlogs[0] = (scenario.backlogs[0] ?? 0) - shedEvent.count
    return scenario.dispatch(code === undefined ? shedEvent : { ...shedEvent, code })
  },
  upgrading: (scenario) => scenario.dispatch({ type: 'upgrading', on: true }),
  handOver: (scenario) => scenario.dispatch({ type: 'handOver' }),
  accepts: (scenario, [count], kid) => scenario.answerOrder(kid, Number(count)),
  fails: (scenario, [code = '', count = '0'], kid) => scenario.failOrder(kid, code, Number(count)),
  finishes: (scenario, _, kid) => scenario.finishConnection(kid),
  says: (scenario, words, kid) => scenario.receiveLine(kid, words.join(' ')),
  unsent: (scenario, [why, seq], kid) => {
    const event = { type: 'unsent', kid, reason: why === 'full' ? why : 'gone' } as const
    return scenario.dispatch(seq === undefined ? event : { ...event, seq: Number(seq) })
  },
  fat: (scenario, _, kid) => scenario.dispatch({ type: 'recycle', kid, reason: 'maxRss: 300 MB' }),
  drainsFirst: (scenario, _, kid) =>
    scenario.dispatch({ type: 'recycle', kid, reason: 'leak', urgency: 'drain first' }),
  seconds: (scenario, [count, , ...blocked]) =>
    scenario.advanceSeconds(Number(count), ...blocked.map(Number)),
  dies: (scenario, [, code], kid) => scenario.reap(kid, code === undefined ? code : Number(code)),
  succeeded: (scenario, _, kid) => scenario.dispatch({ type: 'succeeded', kid }),
  hangup: (scenario, _, kid) => scenario.dispatch({ type: 'hangup', kid }),
  recycle: (scenario, _, kid) => scenario.dispatch({ type: 'recycle', kid }),
  ask: (scenario, _, kid) => scenario.dispatch({ type: 'ask', kid }),
  broke: (scenario, _, kid) =>
    scenario.dispatch({ type: 'protocolViolation', kid, detail: 'no line' }),
  kill: (scenario, _, kid) => scenario.dispatch({ type: 'kill', kid }),
  tick: (scenario) => scenario.dispatch({ type: 'tick' }),
  pingAll: (scenario) => scenario.dispatch({ type: 'pingAll' }),
  reloadWithTimeout: (scenario, [ms]) => {
    const timeouts = { leaveTimeout: Number(ms), hasExplicitLeaveTimeout: true }
    return scenario.dispatch({
      type: 'reload',
      settings: { ...scenario.state.settings, ...timeouts },
    })
  },
  hurry: (scenario) => scenario.dispatch({ type: 'reloadQueued' }),
  freeze: (scenario, words) =>
    scenario.dispatch({ type: 'freeze', thawsOnStart: words.includes('thawsOnStart') }),
  tasks: (scenario, [kidsThatFit]) =>
    scenario.dispatch({ type: 'taskLimit', kidsThatFit: Number(kidsThatFit) }),
  inspected: (scenario, [state], kid) =>
    scenario.dispatch({ type: 'inspected', kid, on: state === 'on' }),
  stopped: (scenario, _, kid) => scenario.dispatch({ type: 'stopped', kid, bySignal: true }),
  traffic: (scenario, [responses = '100']) =>
    scenario.dispatch({ type: 'traffic', lastAt: scenario.now, responses: Number(responses) }),
  check: (scenario, [durationMs = '0']) => {
    const { settings } = scenario.state
    return scenario.dispatch({
      type: 'reload',
      settings,
      check: { durationMs: Number(durationMs) },
    })
  },
  memory: (scenario, [kidsThatFit, state]) => {
    const memory = {
      limit: Number(kidsThatFit) * 1e8,
      used: 1e8,
      kidsTotalBytes: 1e8,
      kidAverageBytes: 1e8,
      isFull: state === 'full',
    }
    return scenario.dispatch({ type: 'memory', memory })
  },
  abort: (scenario) => scenario.dispatch({ type: 'abortCanary', reason: 'asked' }),
  listens: (scenario, [listener = '0'], kid) =>
    scenario.dispatch({ type: 'listeningChanged', kid, listener: Number(listener), on: true }),
  closes: (scenario, [listener = '0'], kid) =>
    scenario.dispatch({ type: 'listeningChanged', kid, listener: Number(listener), on: false }),
  frees: (scenario, [listener = '0'], kid) =>
    scenario.dispatch({
      type: 'listeningChanged',
      kid,
      listener: Number(listener),
      on: false,
      atOnce: true,
    }),
  forks: (scenario, words, kid) => {
    const [awaitsReadyMessage, isTrialRun] = [words.includes('waitReady'), words.includes('trial')]
    const rules = { hasClients: true, awaitsReadyMessage, isTrialRun, oldParentWorkerCount: 0 }
    return scenario.dispatch({ type: 'fork', kid, index: 0, listeners: [], rules })
  },
  ready: (scenario, _, kid) => scenario.dispatch({ type: 'appReady', kid }),
  exits: (scenario, words, kid) => {
    const [isCrash, isReplaced] = [words.includes('crashed'), words.includes('replaced')]
    const effects = scenario.dispatch({ type: 'workerExit', kid, isCrash, isReplaced })
    return [...effects, ...scenario.reap(kid)]
  },
}

/** Shorthands for common sequences. The number after `parks` is the order number. */
const shorthands = [
  [/(\d+) opens\b/g, '$1 listens; $1 says idle 1 pings'],
  [/(\d+) parks (\d+)/g, '$1 takes; $1 says park $2 1; turn: watch'],
  [/(\d+) serves\b/g, '$1 takes; turn: watch'],
  [/(\d+) takes\b/g, 'come 1: unwatch, order $1 x 1; $1 accepts 1'],
] as const

/** Formats an effect as it is written in scripts. */
export function formatEffect(effect: Effect): string {
  switch (effect.type) {
    case 'order': {
      const { kid, count, listener, isStanding } = effect
      const listenerSuffix = listener === 0 ? '' : ` of ${listener}`
      return `${isStanding ? 'next' : 'order'} ${kid} x ${count}${listenerSuffix}`
    }
    case 'kill':
      return `kill ${effect.kid} for ${effect.reason}`
    case 'lost':
      return `lost ${effect.lost} and ${effect.unanswered} of ${effect.kid}`
    default: {
      const { type, ...rest } = effect as Effect & Record<string, unknown>
      const fields = [
        'kid',
        'listener',
        'count',
        'reason',
        'backoffMs',
        'retryInMs',
        'failureCount',
        'code',
        'kids',
        'lasted',
        'maxKids',
      ]
      const words = fields.flatMap((name) => {
        const value = rest[name]
        return value === undefined || (name === 'listener' && value === 0) ? [] : [`${value}`]
      })
      return [type, ...words].join(' ')
    }
  }
}

/**
 * Evaluates an inspection step: `kids` lists the kids' states, `count` lists counters, `due` is the
 * time until the parent wakes up by itself, and `crashing` is whether there is a crash loop.
 */
function inspect(scenario: Scenario, words: readonly string[]): string | undefined {
  if (words[0] === 'kids') return scenario.states().join(', ')
  if (words[0] === 'due') return `${scenario.state.nextTurnAt - scenario.now}`
  if (words[0] === 'crashing')
    return `${isInCrashLoop(scenario.state.pool.crashLoop, scenario.now)}`
  if (words[0] !== 'count') return undefined
  const counters = scenario.counters as unknown as Record<string, number>
  return words
    .slice(1)
    .map((name) => `${counters[name]}`)
    .join(', ')
}

function runStep(scenario: Scenario, step: string): string {
  const words = step.split(' ')
  const state = inspect(scenario, words)
  if (state !== undefined) return state
  const hasKid = /^\d/.test(step)
  const [verb = '', ...rest] = hasKid ? words.slice(1) : words
  const action = actions[verb]
  if (action === undefined) throw new Error(`nobody knows how to ${verb}`)
  const effects = action(scenario, rest, hasKid ? Number(words[0]) : 0)
  return effects
    .filter(({ type }) => type !== 'again')
    .map(formatEffect)
    .join(', ')
}

/** Defines one test per script, which checks that each step has exactly the expected effects. */
export function testScripts(cases: Readonly<Record<string, ScriptCase>>): void {
  for (const [title, [settings, script]] of Object.entries(cases)) {
    t.test(title, async (t) => {
      const steps = shorthands
        .reduce((text, [short, long]) => text.replace(short, long), script)
        .replace(/\([^)]*\)/g, '')
        .replace(/\s+/g, ' ')
        .trim()
        .split(/ ?; ?/)
      const [first = ''] = steps
      const capabilities = first.startsWith('up ') ? first.slice(2) : ''
      // A real kid usually closes its pipes before it is reaped.
      for (const hangsUpFirst of script.includes(' dies') ? [false, true] : [false]) {
        const scenario =
          first === 'begin' ? new Scenario(settings) : Scenario.ready(settings, capabilities)
        const actual = steps.map((step) => {
          const input = step.replace(/:.*/, '').trim()
          const [, dyingKid] = /^(\d+) dies/.exec(input) ?? []
          const isUnit = scenario.state.kids.get(Number(dyingKid))?.unit !== undefined
          // A primary's workers drain as soon as it hangs up, which changes the order of effects.
          if (hangsUpFirst && dyingKid && !isUnit)
            t.equal(runStep(scenario, `${dyingKid} hangup`), '')
          const effects = runStep(scenario, input)
          return effects === '' ? input : `${input}: ${effects}`
        })
        t.strictSame(
          actual,
          steps.map((step) => step.trim()),
          hangsUpFirst ? 'with a hangup before each death' : 'as written',
        )
      }
    })
  }
}
