/** Every option has one row here. Types, names and defaults follow from the rows. All other code asks here. */

import type { Kind } from './kinds.js'
import type { Pool, Reader, Row, Rows, Rule } from './row.js'
import { acceptingRows } from './rows/accepting.js'
import { clientRows } from './rows/clients.js'
import { canaryRule, deployRows } from './rows/deploys.js'
import { hookRows } from './rows/hooks.js'
import { logRows } from './rows/logs.js'
import { poolRows } from './rows/pool.js'
import { processRows } from './rows/processes.js'
import { servingRows } from './rows/serving.js'
import type { Serves } from './serves.js'

/** Not the type of one object: the comments that editors show stand in the types of its parts. */
type OwnRows = typeof servingRows &
  typeof poolRows &
  typeof deployRows &
  typeof acceptingRows &
  typeof clientRows &
  typeof processRows &
  typeof logRows &
  typeof hookRows

/** A feature adds its options to this type by a declaration, and to the rows by `addOptions`. */
export interface AllRows extends OwnRows {}
/** An interface extends the type of a constant only through another type. */
export type Of<Added> = Added

const rows: Record<string, Row> = {}
/** In the order in which they are shown. */
export const optionNames: OptionName[] = []
/** Those that can be written as text. */
export const textNames: OptionName[] = []
/** What features add to the rules for several options. */
export const addedRules: Rule[] = []

/** Adds options, to be shown right after another one if there is that, and rules for several of them. */
export function addOptions(added: Rows, after?: string, rules: readonly Rule[] = []): void {
  Object.assign(rows, added)
  const at = optionNames.indexOf(after as OptionName) + 1
  optionNames.splice(at === 0 ? optionNames.length : at, 0, ...(Object.keys(added) as OptionName[]))
  const ofText = optionNames.filter((name) => rowOf(name).kind.placeholder !== undefined)
  textNames.splice(0, textNames.length, ...ofText)
  addedRules.push(...rules)
}

for (const own of [servingRows, poolRows, acceptingRows, clientRows, processRows, logRows]) {
  addOptions(own)
}
addOptions(deployRows, 'reloadStep', [canaryRule])
addOptions(hookRows)

export type { Pool } from './row.js'
export type OptionName = keyof AllRows
export type LogLevel = Options['logLevel']

type GivenOf<Each> = Each extends { kind: Kind<infer Given, unknown> } ? Given : never
type ValueOf<Each extends Row> =
  | ReturnType<Each['kind']['read']>
  | (Each extends { default: unknown } ? never : undefined)

/**
 * Functions that are called when something happens, with the arguments of the event of the same name. If one throws or
 * rejects, the error is logged and changes nothing. The server does not wait for them.
 */
export type Hooks = {
  [Name in keyof typeof hookRows]?: GivenOf<(typeof hookRows)[Name]> | undefined
}

/** What `createPreforker` takes; everything may be left out but one of `handler`, `app`, `program`, `kid` and `server`. */
export type PreforkerOptions = {
  [Name in keyof AllRows]?: GivenOf<AllRows[Name]> | undefined
}

export const hookNames = Object.keys(hookRows) as (keyof Hooks)[]
const parts = ['handler', 'app', 'appArgs', 'program', 'kid', 'server', 'protocol', 'kids'] as const
/** Options that become part of `serves`, of the pool's size or of `hooks`. */
export const merged: ReadonlySet<string> = new Set([...parts, ...hookNames])
type Merged = (typeof parts)[number] | keyof Hooks | keyof Pool

type Values = {
  readonly [Name in keyof AllRows as Exclude<Name, Merged>]: ValueOf<AllRows[Name]>
}

/** Options complete and checked; durations in milliseconds, sizes in bytes, paths absolute, and undefined where a thing is off. */
export interface Options extends Values, Pool {
  /** This and the next two are of features, and the kernel heeds them too. Without these features they are off. */
  readonly blocking: 'on' | 'off'
  /** See the option. */
  readonly waitReady: 'on' | 'off'
  /** See the option. */
  readonly proxyProtocol: 'off' | 'required'
  /** Made of `handler` and `protocol`, of `app` and `appArgs`, or of `program`, `kid` or `server`. */
  readonly serves: Serves
  /** The options that were given. The defaults of some depend on more than other options. */
  readonly given: readonly OptionName[]
  /** Whether `given` has keepAliveTimeout. Only for programs that were written for 0.1.0. */
  readonly keepAliveGiven: boolean
  /** The hooks that were given. */
  readonly hooks: Readonly<Hooks>
}

/** The names of the options that a reader uses. */
export type NamesReadBy<By extends Reader> = {
  [Name in OptionName & keyof Options]: By extends AllRows[Name]['readers'][number] ? Name : never
}[OptionName & keyof Options]

export function rowOf(name: OptionName): Row {
  return rows[name] as Row
}

/** Whether an option has this name. */
export function isOption(name: string): name is OptionName {
  return Object.hasOwn(rows, name)
}

/** The values of the options that a reader uses, by name. */
export function valuesFor<By extends Reader>(
  by: By,
  options: Options,
): Pick<Options, NamesReadBy<By>> {
  const read = Object.entries(options).filter(
    ([name]) => isOption(name) && rowOf(name).readers.includes(by),
  )
  return Object.fromEntries(read) as Pick<Options, NamesReadBy<By>>
}

/** The default as a user would write it; empty if there is none. */
export function defaultText(name: OptionName): string {
  const { kind, usually, default: standard, plainDefault, appDefault, needs } = rowOf(name)
  if (usually !== undefined) return usually
  const write = (given: unknown) =>
    typeof given === 'string' ? given : kind.write(kind.read(given, name) as NonNullable<unknown>)
  if (standard === undefined) return ''
  if (appDefault !== undefined) return `${write(standard)}, but ${write(appDefault)} for app`
  // If plain connections cannot have the option, their default says nothing.
  if (plainDefault === undefined || needs !== undefined) return write(standard)
  return `${write(standard)} for http and scgi, ${write(plainDefault)} for tcp`
}

/** The options that have changed but need more than a reload. `takes` says what they need. */
export function unchangeable(
  takes: NonNullable<Row['change']>,
  before: Options,
  after: Options,
): { name: OptionName; from: string; to: string }[] {
  const written = (name: OptionName, { [name as keyof Options]: value }: Options) =>
    rowOf(name).kind.write(value ?? 'none')
  return optionNames
    .filter((name) => rowOf(name).change === takes)
    .map((name) => ({ name, from: written(name, before), to: written(name, after) }))
    .filter(({ from, to }) => from !== to)
}

/** What the parent makes, each with the name of its option. */
export function ownFilesOf(
  options: Options,
): { name: string; path: string; type: NonNullable<Row['makes']> }[] {
  return Object.entries(options).flatMap(([name, path]) => {
    const { makes: type, kind } = isOption(name) ? rowOf(name) : {}
    const isPath = type !== undefined && typeof path === 'string' && !kind?.words?.includes(path)
    return isPath ? [{ name, path, type }] : []
  })
}
