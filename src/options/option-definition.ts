/** The definition of an option: a row of the registry. The rows are in `definitions/`. */

import type { OptionKind } from './option-kinds.js'

/**
 * A consumer of an option: the parent, its core, preforkd's own kid, or the CLI. The core and the
 * kid receive exactly the options that list them.
 */
export type OptionConsumer = 'parent' | 'core' | 'kid' | 'command'

/** Options that conflict with this one, because one of the two would have no effect. */
export interface OptionConflict {
  readonly options: readonly string[]
  /** The reason, which ends the error message. */
  readonly reason: string
}

/** The definition of one option. `npm run build` generates its doc comment for editors. */
export interface OptionDefinition {
  readonly kind: OptionKind<unknown, unknown>
  /** The default, in a form that a user could pass. */
  readonly default?: unknown
  /** The default for plain TCP, which has no requests. */
  readonly plainTcpDefault?: unknown
  /** The default for apps that call listen() themselves (`app`). */
  readonly appDefault?: unknown
  /** A description of the default, if it is computed. */
  readonly defaultDescription?: string
  /** What applies to `app` if the option is not set, where no value says that. */
  readonly appDefaultDescription?: string
  /**
   * What the unset option means, for the help and the manual. Required if a policy depends on
   * whether it is set (resolve-policies.ts), unless `defaultDescription` says it all.
   */
  readonly autoDescription?: string
  /** The option's help text, in one sentence. */
  readonly description: string
  readonly consumers: readonly OptionConsumer[]
  /** What it takes for a change to apply. By default a reload is enough. */
  readonly changeRequires?: 'upgrade' | 'restart'
  readonly excludes?: readonly OptionConflict[]
  /** Like `excludes`, but the other option comes first in the error message. */
  readonly excludedBy?: readonly OptionConflict[]
  /** Values that, like the default, conflict with no other option. */
  readonly compatibleValues?: readonly unknown[]
  /** The options that this one requires, each with its allowed values or `any`. */
  readonly requiredOptions?: {
    readonly options: Readonly<Record<string, readonly string[] | 'any'>>
    /** An option that meets the requirement by itself. */
    readonly alternative?: string
    readonly reason: string
  }
  /** What the parent creates at the option's path. */
  readonly createsAtPath?: 'file' | 'socket'
  /**
   * `--check` ignores this option, because its trial server must not interfere with a running one.
   */
  readonly isIgnoredByCheck?: true
  /** Another duration option that must be longer than this one. */
  readonly shorterThan?: { readonly option: string; readonly reason: string }
}

/** A group of option definitions, by name. */
export type OptionDefinitions = Readonly<Record<string, OptionDefinition>>

/** Excludes an option unless a handler module or an app serves the connections. */
export const handlersOnlyConflict: OptionConflict = {
  options: ['program', 'kid', 'server'],
  reason: 'it applies only to connections served by a handler module or an app',
}

/** Excludes an accept-round option for `server`, which calls accept() itself. */
export const serverOptionConflict: OptionConflict = {
  options: ['server'],
  reason: 'the parent cannot see connections that a server accepts itself',
}

/** Excludes an option unless the kids are Node.js processes. */
export const nodeKidsOnlyConflict: readonly OptionConflict[] = [
  {
    options: ['kid', 'server'],
    reason: 'it applies only to kids that preforkd runs with Node.js',
  },
]

/** The validated options that were set. A value is undefined if the option is off or not set. */
export type OptionValues = Readonly<Partial<Record<string, unknown>>>

/** The limits of the pool size. */
export interface PoolSizeLimits {
  /** Whether the pool has a fixed size. If so, the four numbers below all equal that size. */
  readonly fixed: boolean
  readonly startKids: number
  /** 0 in an on-demand pool. */
  readonly minSpare: number
  readonly maxSpare: number
  readonly maxKids: number
}

/** A validation rule that spans several options. */
export interface CrossOptionRule {
  readonly options: readonly string[]
  /** The rule's description in the docs. */
  readonly description: string
  /** Returns the error message if the rule is violated. */
  findViolation(values: OptionValues, pool: PoolSizeLimits): string | undefined
}
