/** What a row of the registry says about its option. The rows themselves are in `rows/`. */

import type { Kind } from './kinds.js'

/**
 * Who uses an option: the parent process, its core, preforkd's own kid, or the command. The core and the kid get exactly
 * the options that name them.
 */
export type Reader = 'parent' | 'core' | 'kid' | 'command'

/** Other options that exclude this one, because one of them would have no effect. */
export interface Exclusion {
  readonly options: readonly string[]
  /** The reason, as the end of the error sentence. */
  readonly why: string
}

/** One option. `npm run build` makes the comment that editors show for it. */
export interface Row {
  readonly kind: Kind<unknown, unknown>
  /** The default, in the form that a user may give. */
  readonly default?: unknown
  /** The default for plain connections, which have no requests. */
  readonly plainDefault?: unknown
  /** The default for programs that listen by themselves (`app`). */
  readonly appDefault?: unknown
  /** The default in words, if it depends on other things. */
  readonly usually?: string
  /** One sentence. */
  readonly meaning: string
  readonly readers: readonly Reader[]
  /** What makes a change take effect. Without this, a reload does, for new kids. */
  readonly change?: 'upgrade' | 'restart'
  readonly excludes?: readonly Exclusion[]
  /** The same, but the other option comes first in the sentence. */
  readonly excludedBy?: readonly Exclusion[]
  /** The options that this one needs, with one of these values, or with any. */
  readonly needs?: {
    readonly options: Readonly<Record<string, readonly string[] | 'any'>>
    readonly why: string
  }
  /** What the parent makes at the path that is given. */
  readonly makes?: 'file' | 'socket'
  /** Only for a server that serves: `--check` tries one without it, because another may have the same places. */
  readonly isForServing?: true
  /** Another duration that must be longer. */
  readonly shorterThan?: { readonly option: string; readonly why: string }
}

/** The rows of one subject. */
export type Rows = Readonly<Record<string, Row>>

/** For options on connections that a handler module serves. */
export const onlyOfHandlers: Exclusion = {
  options: ['program', 'kid', 'server'],
  why: 'it applies only to connections served by a handler module or an app',
}

/** For options of the accept round. A server that accepts by itself has none. */
export const notOfServers: Exclusion = {
  options: ['server'],
  why: 'the parent cannot see connections that a server accepts itself',
}

/** For options of Node.js. */
export const onlyOfNode: readonly Exclusion[] = [
  {
    options: ['kid', 'server'],
    why: 'it applies only to kids that preforkd runs with Node.js',
  },
]

/** The given options, each checked. undefined if an option is off or was not given. */
export type Values = Readonly<Partial<Record<string, unknown>>>

/** How many kids there are. */
export interface Pool {
  /** Whether the pool has one size for ever: then the four numbers that follow are that size. */
  readonly fixed: boolean
  readonly startKids: number
  /** 0 in a pool on demand. */
  readonly minSpare: number
  readonly maxSpare: number
  readonly maxKids: number
}

/** A rule for several options that does not fit in their rows. */
export interface Rule {
  readonly options: readonly string[]
  /** For the docs. */
  readonly rule: string
  /** Returns the error sentence if the rule is broken. */
  broken(given: Values, pool: Pool): string | undefined
}
