/**
 * A small script language for testing the core. Each step is an event, followed by a colon and the
 * expected effects; without a colon, no effect is expected. Text in parentheses is a comment.
 */

import t from 'tap'
import type { Effect } from '../../src/core/events.js'
import type { CoreSettings } from '../../src/core/settings.js'
import { Scene } from './scene.js'

/**
 * Settings and a script. The kids are already up, unless the script starts with `begin`. A first
 * step such as `up next` lists their capabilities.
 */
export type Rule = readonly [settings: Partial<CoreSettings>, story: string]

/** The action for each first word of a step. A leading number selects a kid. */
const acts: Readonly<
  Record<string, (scene: Scene, words: readonly string[], kid: number) => Effect[]>
> = {
  begin: () => [],
  up: () => [],
  turn: (scene) => scene.turn(),
  come: (scene, [count = '1', , listener = '0']) => scene.rush(Number(count), Number(listener)),
  arrive: (scene, [count = '1', , listener = '0']) => scene.arrive(Number(count), Number(listener)),
  pass: (scene, [milliseconds]) => scene.pass(Number(milliseconds)),
  stop: (scene) => scene.stop(),
  quit: (scene) => scene.stop(false),
  reload: (scene) => scene.feed({ type: 'reload', settings: scene.state.settings }),
  resize: (scene, [by]) => scene.feed({ type: 'resize', by: Number(by) as 1 | -1 }),
  park: (scene) => scene.feed({ type: 'park' }),
  readable: (scene) => scene.feed({ type: 'readable', listener: 0 }),
  turnAway: (scene, [count]) => scene.feed({ type: 'turnAway', listener: 0, count: Number(count) }),
  shed: (scene, [count, code]) => {
    const shed = { type: 'shed', listener: 0, count: Number(count) } as const
    scene.queues[0] = (scene.queues[0] ?? 0) - shed.count
    return scene.feed(code === undefined ? shed : { ...shed, code })
  },
  handOver: (scene) => scene.feed({ type: 'handOver' }),
  accepts: (scene, [count], kid) => scene.answers(kid, Number(count)),
  fails: (scene, [code = '', count = '0'], kid) => scene.fails(kid, code, Number(count)),
  finishes: (scene, _, kid) => scene.finishes(kid),
  says: (scene, words, kid) => scene.says(kid, words.join(' ')),
  unsent: (scene, [why, seq], kid) => {
    const what = { type: 'unsent', kid, why: why === 'full' ? why : 'gone' } as const
    return scene.feed(seq === undefined ? what : { ...what, seq: Number(seq) })
  },
  fat: (scene, _, kid) => scene.feed({ type: 'recycle', kid, reason: 'maxRss: 300 MB' }),
  seconds: (scene, [count, , ...blocked]) => scene.seconds(Number(count), ...blocked.map(Number)),
  dies: (scene, _, kid) => scene.reaped(kid),
  hangup: (scene, _, kid) => scene.feed({ type: 'hangup', kid }),
  recycle: (scene, _, kid) => scene.feed({ type: 'recycle', kid }),
  ask: (scene, _, kid) => scene.feed({ type: 'ask', kid }),
  broke: (scene, _, kid) => scene.feed({ type: 'broke', kid, detail: 'no line' }),
  kill: (scene, _, kid) => scene.feed({ type: 'kill', kid }),
}

/** Shorthands for common sequences. The number after `parks` is the order number. */
const usual = [
  [/(\d+) parks (\d+)/g, '$1 takes; $1 says park $2 1; turn: watch'],
  [/(\d+) serves\b/g, '$1 takes; turn: watch'],
  [/(\d+) takes\b/g, 'come 1: unwatch, order $1 x 1; $1 accepts 1'],
] as const

/** Formats an effect as it is written in scripts. */
export function wordsOf(effect: Effect): string {
  switch (effect.type) {
    case 'order': {
      const { kid, count, listener, standing } = effect
      const where = listener === 0 ? '' : ` of ${listener}`
      return `${standing ? 'next' : 'order'} ${kid} x ${count}${where}`
    }
    case 'kill':
      return `kill ${effect.kid} for ${effect.reason}`
    case 'lost':
      return `lost ${effect.lost} and ${effect.unanswered} of ${effect.kid}`
    default: {
      const { type, ...rest } = effect as Effect & Record<string, unknown>
      const told = [
        'kid',
        'listener',
        'count',
        'reason',
        'rest',
        'code',
        'kids',
        'lasted',
        'maxKids',
      ]
      const words = told.flatMap((name) => {
        const value = rest[name]
        return value === undefined || (name === 'listener' && value === 0) ? [] : [`${value}`]
      })
      return [type, ...words].join(' ')
    }
  }
}

/** Evaluates an inspection step: `kids` lists the kids' states, and `count` lists counters. */
function shown(scene: Scene, words: readonly string[]): string | undefined {
  if (words[0] === 'kids') return scene.states().join(', ')
  if (words[0] !== 'count') return undefined
  const counters = scene.counters as unknown as Record<string, number>
  return words
    .slice(1)
    .map((name) => `${counters[name]}`)
    .join(', ')
}

function tell(scene: Scene, step: string): string {
  const words = step.split(' ')
  const state = shown(scene, words)
  if (state !== undefined) return state
  const isOfKid = /^\d/.test(step)
  const [what = '', ...rest] = isOfKid ? words.slice(1) : words
  const act = acts[what]
  if (act === undefined) throw new Error(`nobody knows how to ${what}`)
  const effects = act(scene, rest, isOfKid ? Number(words[0]) : 0)
  return effects
    .filter(({ type }) => type !== 'again')
    .map(wordsOf)
    .join(', ')
}

/** Defines one test per script, which checks that each step has exactly the expected effects. */
export function testRules(rules: Readonly<Record<string, Rule>>): void {
  for (const [rule, [settings, story]] of Object.entries(rules)) {
    t.test(rule, async (t) => {
      const steps = usual
        .reduce((text, [short, long]) => text.replace(short, long), story)
        .replace(/\([^)]*\)/g, '')
        .replace(/\s+/g, ' ')
        .trim()
        .split(/ ?; ?/)
      const [first = ''] = steps
      const able = first.startsWith('up ') ? first.slice(2) : ''
      const scene = first === 'begin' ? new Scene(settings) : Scene.ready(settings, able)
      const told = steps.map((step) => {
        const [what = ''] = step.split(':')
        const effects = tell(scene, what.trim())
        return effects === '' ? what.trim() : `${what.trim()}: ${effects}`
      })
      t.strictSame(
        told,
        steps.map((step) => step.trim()),
      )
    })
  }
}
