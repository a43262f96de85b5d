/**
 * A small script language for testing the core. Each step is an event, followed by a colon and the
 * expected effects; without a colon, no effect is expected. Text in parentheses is a comment.
 */

import t from 'tap'
import { isInCrashLoop } from '../../../src/core/pool/crash-loop.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { Scenario } from './scenario.js'
import { formatEffect } from './script-effects.js'
import { runEvent, toProtocolWords } from './script-events.js'

/**
 * Settings and a script. The kids are already up, unless the script starts with `startWithoutKids`.
 * A first step such as `kidsSupport pings` lists their capabilities.
 */
export type ScriptCase = readonly [settings: Partial<CoreSettings>, script: string]

/** The settings of an app that uses node:cluster. */
export const clusterApp = {
  startKids: 1,
  startsFirstKidAlone: true,
  readyTimeout: Number.POSITIVE_INFINITY,
}

/** The first steps with such an app: kid 1 is up as its primary, with kid 2 as its worker. */
export const unitIsUp = `
  startWithoutKids; turn: watch listener0, spawn kid1; kid1 forksWorker: spawn kid2;
  kid1 sends idle slots=1 supports=pings; kid2 listensAndSendsIdle; runFor 100ms: up kid2, up kid1`

/** Repeats steps for the kids from `first` to `last`, which they name as `kidN` and `kidN+1`. */
export function forKids(first: number, last: number, steps: string): string {
  return Array.from({ length: last - first + 1 }, (_, index) =>
    steps.replaceAll('kidN+1', `kid${first + index + 1}`).replaceAll('kidN', `kid${first + index}`),
  ).join(';')
}

/** Shorthands for common sequences. */
const shorthands = [
  [
    /(kid\d+) listensAndSendsIdle/g,
    '$1 startsServing listener0; $1 sends idle slots=1 supports=pings',
  ],
  [
    /(kid\d+) acceptsAndParksNewClient (seq=\d+)/g,
    '$1 acceptsNewClient; $1 sends park $2 count=1; turn: watch listener0',
  ],
  [
    /(kid\d+) acceptsNewClient/g,
    'connect 1 client + turn: unwatch listener0, order $1 to accept 1; $1 accepts 1',
  ],
] as const

/** The steps that only read the state. */
const queries: Readonly<Record<string, (scenario: Scenario, step: string) => string>> = {
  kidStates: (scenario) => scenario.states().join(', '),
  nextTurnIn: ({ state, now }) =>
    state.nextTurnAt === Number.POSITIVE_INFINITY ? 'never' : `${state.nextTurnAt - now}ms`,
  isInCrashLoop: ({ state, now }) => `${isInCrashLoop(state.pool.crashLoop, now)}`,
  counters: ({ counters }, step) =>
    (step.match(/\w+(?==)/g) ?? [])
      .map((name) => `${name}=${Reflect.get(counters, name)}`)
      .join(', '),
}

/** Runs the events of a step, which are joined by `+`, and formats their effects. */
function runEvents(scenario: Scenario, events: string): string {
  return events
    .split(' + ')
    .flatMap((event) => runEvent(scenario, event))
    .filter(({ type }) => type !== 'again')
    .map(formatEffect)
    .join(', ')
}

function createScenario(settings: Partial<CoreSettings>, firstStep = ''): Scenario {
  const [verb, ...words] = firstStep.split(' ')
  if (verb === 'startWithoutKids') return new Scenario(settings)
  const capabilities = verb === 'kidsSupport' ? ` ${toProtocolWords(words).join(' ')}` : ''
  return Scenario.ready(settings, capabilities)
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
      // A real kid usually closes its pipes before it is reaped.
      for (const hangsUpFirst of script.includes(' dies') ? [false, true] : [false]) {
        const scenario = createScenario(settings, steps[0])
        const actual = steps.map((step) => {
          const input = step.replace(/:.*/, '').trim()
          const [, dyingKid] = /^kid(\d+) dies/.exec(input) ?? []
          const isUnit = scenario.state.kids.get(Number(dyingKid))?.unit !== undefined
          // A primary's workers drain as soon as it hangs up, which changes the order of effects.
          if (hangsUpFirst && dyingKid && !isUnit)
            t.equal(runEvents(scenario, `kid${dyingKid} hangsUp`), '')
          const result = queries[input]?.(scenario, step) ?? runEvents(scenario, input)
          return result === '' ? input : `${input}: ${result}`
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
