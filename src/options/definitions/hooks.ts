/** Callback options. Each receives the arguments of the event of the same name. */

import type { OptionDefinitions } from '../option-definition.js'
import { codeOnlyKind } from '../option-kinds.js'

function defineHookOption<Args extends unknown[]>(description: string) {
  const isHook = (input: unknown) => typeof input === 'function'
  const kind = codeOnlyKind<(...args: Args) => unknown>('a function', isHook)
  return { kind, description, consumers: ['parent' as const] }
}

/** How a kid exited. */
export interface KidExitEvent {
  kid: number
  pid: number | undefined
  code: number | null
  signal: NodeJS.Signals | null
}

/** Why a kid is killed. */
export interface KidKillEvent {
  kid: number
  reason: string
  detail: string
  /** The stack of the blocked kid, innermost frame first; empty if it is unknown. */
  stack: readonly string[]
}

/** Which generation has taken over. */
export interface ReloadEvent {
  generation: number
  /** @deprecated It is always the same. */
  type: 'reloaded'
}

export const hookOptionDefinitions = {
  onReady: defineHookOption<[]>('The first kids are up.'),
  onSpawn: defineHookOption<[told: { kid: number; pid: number }]>('A kid was spawned.'),
  onIdle: defineHookOption<[told: { kid: number }]>('A kid is up.'),
  onKill: defineHookOption<[told: KidKillEvent]>(
    'The parent is killing a kid; if the kid is blocked, `stack` shows where.',
  ),
  onGone: defineHookOption<[told: KidExitEvent]>('A kid was reaped.'),
  onRound: defineHookOption<[]>(
    'The parent has finished an event loop iteration in which something happened. This is called often, so keep it short.',
  ),
  onOverload: defineHookOption<[told: { on: boolean }]>('An overload has begun (on) or ended.'),
  onReload: defineHookOption<[told: ReloadEvent]>('A new generation of kids has taken over.'),
  onStop: defineHookOption<[]>('The server has stopped, and all kids have exited.'),
} satisfies OptionDefinitions
