/**
 * The option registry. Each option has one row, from which its type, name and default are derived.
 */

import { acceptOptionDefinitions } from './definitions/accepting.js'
import { accessLogOptionDefinitions, accessLogOptionRules } from './definitions/access-log.js'
import { adminOptionDefinitions } from './definitions/admin.js'
import { programOptionDefinitions } from './definitions/apps.js'
import { blockingOptionDefinitions } from './definitions/blocking.js'
import { clientOptionDefinitions } from './definitions/clients.js'
import { debuggerOptionDefinitions, debuggerOptionRules } from './definitions/debugger.js'
import { canaryRule, deployOptionDefinitions } from './definitions/deploys.js'
import { hookOptionDefinitions } from './definitions/hooks.js'
import { kidShutdownOptionDefinitions } from './definitions/kid-shutdown.js'
import { logFileOptionDefinitions } from './definitions/log-files.js'
import { logOptionDefinitions } from './definitions/logs.js'
import { memoryOptionDefinitions } from './definitions/memory.js'
import { messageOptionDefinitions } from './definitions/messages.js'
import { poolOptionDefinitions } from './definitions/pool.js'
import { processOptionDefinitions } from './definitions/processes.js'
import { proxyOptionDefinitions } from './definitions/proxy-protocol.js'
import { autoRestartRule, restartOptionDefinitions } from './definitions/restarts.js'
import { scheduleOptionDefinitions, scheduleRule } from './definitions/schedule.js'
import { serviceOptionDefinitions } from './definitions/service.js'
import { servingOptionDefinitions } from './definitions/serving.js'
import { slowRequestOptionDefinitions } from './definitions/slow-requests.js'
import { stickyOptionDefinitions } from './definitions/sticky.js'
import { tlsOptionDefinitions, tlsOptionRules } from './definitions/tls.js'
import { watchOptionDefinitions } from './definitions/watch.js'
import type { Kind } from './kinds.js'
import type { CrossOptionRule, OptionConsumer, Pool, Row, Rows } from './row.js'
import type { Serves } from './serves.js'

/** An intersection, not one object type, so that editors show the doc comments of each part. */
type RowsOfGroups = typeof servingOptionDefinitions &
  typeof poolOptionDefinitions &
  typeof acceptOptionDefinitions &
  typeof clientOptionDefinitions &
  typeof processOptionDefinitions &
  typeof logOptionDefinitions &
  typeof deployOptionDefinitions &
  typeof restartOptionDefinitions &
  typeof scheduleOptionDefinitions &
  typeof hookOptionDefinitions &
  typeof serviceOptionDefinitions &
  typeof logFileOptionDefinitions &
  typeof accessLogOptionDefinitions &
  typeof adminOptionDefinitions &
  typeof watchOptionDefinitions &
  typeof slowRequestOptionDefinitions &
  typeof debuggerOptionDefinitions &
  typeof messageOptionDefinitions &
  typeof programOptionDefinitions &
  typeof proxyOptionDefinitions &
  typeof stickyOptionDefinitions &
  typeof tlsOptionDefinitions &
  typeof memoryOptionDefinitions &
  typeof kidShutdownOptionDefinitions &
  typeof blockingOptionDefinitions

/** All option rows. */
export interface AllRows extends RowsOfGroups {}

interface OptionGroup {
  readonly rows: Rows
  /** The option that this group follows in the help and the manual. Default: the last so far. */
  readonly after?: string
  readonly rules?: readonly CrossOptionRule[]
}

const optionGroups: readonly OptionGroup[] = [
  { rows: servingOptionDefinitions },
  { rows: poolOptionDefinitions },
  { rows: acceptOptionDefinitions },
  { rows: clientOptionDefinitions },
  { rows: processOptionDefinitions },
  { rows: logOptionDefinitions },
  { rows: deployOptionDefinitions, after: 'reloadStep', rules: [canaryRule] },
  { rows: restartOptionDefinitions, after: 'warmupDelay', rules: [autoRestartRule] },
  { rows: scheduleOptionDefinitions, after: 'autoRestart', rules: [scheduleRule] },
  { rows: hookOptionDefinitions },
  { rows: serviceOptionDefinitions, after: 'chdir' },
  { rows: logFileOptionDefinitions, after: 'logLevel' },
  { rows: accessLogOptionDefinitions, after: 'logMaxFiles', rules: accessLogOptionRules },
  { rows: adminOptionDefinitions, after: 'log' },
  { rows: watchOptionDefinitions, after: 'log' },
  { rows: slowRequestOptionDefinitions, after: 'logMaxFiles' },
  { rows: debuggerOptionDefinitions, after: 'nodeArgs', rules: debuggerOptionRules },
  { rows: messageOptionDefinitions, after: 'chdir' },
  { rows: programOptionDefinitions, after: 'app' },
  { rows: proxyOptionDefinitions, after: 'tcpKeepAlive' },
  { rows: stickyOptionDefinitions, after: 'maxDetached' },
  { rows: tlsOptionDefinitions, after: 'trustedProxies', rules: tlsOptionRules },
  { rows: memoryOptionDefinitions, after: 'maxAge' },
  { rows: kidShutdownOptionDefinitions, after: 'scheduling' },
  { rows: blockingOptionDefinitions, after: 'protocol' },
]

function listInDisplayOrder(groups: readonly OptionGroup[]): string[] {
  const names: string[] = []
  for (const { rows, after } of groups) {
    const index = after === undefined ? names.length : names.indexOf(after) + 1
    names.splice(index, 0, ...Object.keys(rows))
  }
  return names
}

const optionDefinitions: Rows = Object.assign({}, ...optionGroups.map(({ rows }) => rows))
/** All option names, in display order. */
export const optionNames = listInDisplayOrder(optionGroups) as readonly OptionName[]
/** The options that can be set from a string (a flag or an environment variable). */
export const textOptionNames: readonly OptionName[] = optionNames.filter(
  (name) => getOptionRow(name).kind.placeholder !== undefined,
)
/** The multi-option rules that stand next to their rows. */
export const groupRules: readonly CrossOptionRule[] = optionGroups.flatMap(
  ({ rules = [] }) => rules,
)

export type { Pool } from './row.js'
export type OptionName = keyof AllRows
export type LogLevel = Options['logLevel']

type InputOf<OptionRow> = OptionRow extends { kind: Kind<infer Given, unknown> } ? Given : never
type ValueOf<OptionRow extends Row> =
  | ReturnType<OptionRow['kind']['read']>
  | (OptionRow extends { default: unknown } ? never : undefined)

/**
 * Callbacks that receive the arguments of the event of the same name. If one throws or rejects, the
 * error is logged and ignored. The server does not wait for them.
 */
export type Hooks = {
  [Name in keyof typeof hookOptionDefinitions]?:
    | InputOf<(typeof hookOptionDefinitions)[Name]>
    | undefined
}

/**
 * The options of `createPreforker`. Only one of `handler`, `app`, `program`, `kid` and `server` is
 * required.
 */
export type PreforkerOptions = {
  [Name in keyof AllRows]?: InputOf<AllRows[Name]> | undefined
}

export const hookNames = Object.keys(hookOptionDefinitions) as (keyof Hooks)[]
const mergedInputs = [
  'handler',
  'app',
  'appArgs',
  'program',
  'kid',
  'server',
  'protocol',
  'kids',
  'single',
] as const
/** Options that are merged into `serves`, the pool limits or `hooks`. */
export const mergedOptionNames: ReadonlySet<string> = new Set([...mergedInputs, ...hookNames])
type MergedOptionName = (typeof mergedInputs)[number] | keyof Hooks | keyof Pool

type Values = {
  readonly [Name in keyof AllRows as Exclude<Name, MergedOptionName>]: ValueOf<AllRows[Name]>
}

/**
 * The complete, validated options. Durations are in milliseconds, sizes in bytes, and paths
 * absolute. An option that is off is undefined.
 */
export interface Options extends Values, Pool {
  /**
   * Built from `handler` and `protocol`, from `app` and `appArgs`, or from `program`, `kid` or
   * `server`.
   */
  readonly serves: Serves
  /**
   * The names of the options that were set explicitly. Some defaults are only decided at run time.
   */
  readonly given: readonly OptionName[]
  /** Whether `given` includes keepAliveTimeout. Kept for programs written for 0.1.0. */
  readonly keepAliveGiven: boolean
  /** The hooks that were set. */
  readonly hooks: Readonly<Hooks>
}

/** The names of the options that a reader uses. */
export type NamesReadBy<By extends OptionConsumer> = {
  [Name in OptionName & keyof Options]: By extends AllRows[Name]['readers'][number] ? Name : never
}[OptionName & keyof Options]

export function getOptionRow(name: OptionName): Row {
  return optionDefinitions[name] as Row
}

/** Whether `name` is a registered option. */
export function isOption(name: string): name is OptionName {
  return Object.hasOwn(optionDefinitions, name)
}

/** Picks the options that a reader uses. */
export function pickOptionsFor<By extends OptionConsumer>(
  reader: By,
  options: Options,
): Pick<Options, NamesReadBy<By>> {
  const readerEntries = Object.entries(options).filter(
    ([name]) => isOption(name) && getOptionRow(name).readers.includes(reader),
  )
  return Object.fromEntries(readerEntries) as Pick<Options, NamesReadBy<By>>
}

/** An option's default as a user would write it; empty if there is none. */
export function defaultText(name: OptionName): string {
  const {
    kind,
    defaultDescription,
    default: standard,
    plainDefault,
    appDefault,
    needs,
  } = getOptionRow(name)
  if (defaultDescription !== undefined) return defaultDescription
  const write = (given: unknown) =>
    typeof given === 'string' ? given : kind.write(kind.read(given, name) as NonNullable<unknown>)
  if (standard === undefined) return ''
  if (appDefault !== undefined) return `${write(standard)}, but ${write(appDefault)} for app`
  // Omit the TCP default if the option does not apply to plain TCP.
  if (plainDefault === undefined || needs !== undefined) return write(standard)
  return `${write(standard)} for http and scgi, ${write(plainDefault)} for tcp`
}

/**
 * The changed options that a reload cannot apply, because they need an upgrade or a restart
 * (`requires`).
 */
export function findUnreloadableChanges(
  requires: NonNullable<Row['change']>,
  before: Options,
  after: Options,
): { name: OptionName; from: string; to: string }[] {
  const format = (name: OptionName, { [name as keyof Options]: value }: Options) =>
    getOptionRow(name).kind.write(value ?? 'none')
  return optionNames
    .filter((name) => getOptionRow(name).change === requires)
    .map((name) => ({ name, from: format(name, before), to: format(name, after) }))
    .filter(({ from, to }) => from !== to)
}

/** The files and sockets that the parent creates, each with the name of its option. */
export function filesCreatedByParent(
  options: Options,
): { name: string; path: string; type: NonNullable<Row['creates']> }[] {
  return Object.entries(options).flatMap(([name, path]) => {
    const { creates: type, kind } = isOption(name) ? getOptionRow(name) : {}
    const isPath = type !== undefined && typeof path === 'string' && !kind?.words?.includes(path)
    return isPath ? [{ name, path, type }] : []
  })
}
