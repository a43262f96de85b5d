/**
 * Validates the options, fills in defaults and freezes the result. Runs at startup and on each
 * reload.
 */

import { availableParallelism } from 'node:os'
import { InternalError, UsageError } from '../common/errors.js'
import { assertNoContradictions, defaultValueOf } from './contradictions.js'
import { findClosestWord } from './did-you-mean.js'
import { describeValue, rejectValue } from './kinds.js'
import { hasClients } from './listen-address.js'
import {
  getOptionRow,
  hookNames,
  isOption,
  mergedOptionNames,
  type OptionName,
  type Options,
  optionNames,
  type Pool,
  type PreforkerOptions,
} from './registry.js'
import type { OptionValues } from './row.js'
import { poolDefaults } from './rows/pool.js'
import { listenByProgram } from './rows/serving.js'
import type { Serves } from './serves.js'

/**
 * Returns the complete, validated and frozen options. Throws UsageError for the first invalid
 * option. `cpus` is the number of CPUs available to this process, and determines the default pool
 * size.
 */
export function parseOptions(input: PreforkerOptions, cpus = availableParallelism()): Options {
  if (typeof input !== 'object' || input === null) rejectValue('options', 'an object', input)
  const explicit = readExplicitOptions(input)
  const pool = poolSize(explicit as Partial<Options & { kids: number }>, cpus)
  assertNoContradictions(explicit, pool)
  const values: Record<string, unknown> = {}
  for (const name of optionNames) {
    if (mergedOptionNames.has(name)) continue
    // An option that was set to `off` is present with the value undefined.
    values[name] = Object.hasOwn(explicit, name) ? explicit[name] : defaultValueOf(name, explicit)
  }
  const resolved = values as unknown as Options
  const hooks = Object.fromEntries(
    hookNames.filter((name) => explicit[name] !== undefined).map((name) => [name, explicit[name]]),
  )
  if (resolved.listen.length === 0 && explicit.app === undefined) {
    throw new UsageError(
      `listen: ${listenByProgram} requires app, because nothing else opens its own listeners`,
    )
  }
  if (!hasClients(resolved) && explicit.app === undefined) {
    throw new UsageError('listen off requires app: nothing else can run without clients')
  }
  const featuresOff = { blocking: 'off', waitReady: 'off', proxyProtocol: 'off' } as const
  const options: Options = {
    ...featuresOff,
    ...resolved,
    ...pool,
    // Only a kid can find out where its program listens, so even an on-demand pool starts one.
    startKids: resolved.listen.length === 0 ? Math.max(1, pool.startKids) : pool.startKids,
    serves: resolveServes(explicit as ServingOptions),
    given: optionNames.filter((name) => Object.hasOwn(explicit, name)),
    keepAliveGiven: Object.hasOwn(explicit, 'keepAliveTimeout'),
    // Without clients, default to one slot, because a one-slot kid may block indefinitely.
    slots: hasClients(resolved) || Object.hasOwn(explicit, 'slots') ? resolved.slots : 1,
    // A background job must not run in two releases at once.
    reloadStep: resolved.reloadStep ?? (hasClients(resolved) ? undefined : 0),
    leaveTimeout: Object.hasOwn(explicit, 'leaveTimeout')
      ? resolved.leaveTimeout
      : resolved.stopTimeout,
    drainGrace: Object.hasOwn(explicit, 'drainGrace')
      ? resolved.drainGrace
      : defaultDrainGrace(resolved),
    hooks,
  }
  // Do not freeze the logger, which belongs to the caller.
  return Object.freeze({ ...deepFreeze({ ...options, log: undefined }), log: options.log })
}

/** Validates each explicitly set option on its own. */
function readExplicitOptions(input: object): OptionValues {
  const explicit: Record<string, unknown> = {}
  for (const [name, value] of Object.entries(input)) {
    if (!isOption(name)) throw unknownOptionError(name)
    if (value !== undefined) explicit[name] = getOptionRow(name).kind.read(value, name)
  }
  return explicit
}

/**
 * Validates one option on its own. `label` is how the user wrote it: `--slots`, `PREFORKD_SLOTS`,
 * `slots in FILE`.
 */
export function checkOption(name: OptionName, value: unknown, label: string): void {
  getOptionRow(name).kind.read(value, label)
}

type ServingOptions = Partial<
  Record<'handler' | 'app' | 'program' | 'kid' | 'server' | 'protocol', string>
> & {
  readonly appArgs?: readonly string[]
}

/** Builds the `serves` union. Exactly one of the five serving options is set. */
function resolveServes(explicit: ServingOptions): Serves {
  const { handler, app, appArgs = [], program, kid, server, protocol = 'tcp' } = explicit
  if (handler !== undefined) {
    return { kind: 'handler', path: handler, protocol: protocol as 'tcp' | 'http' | 'scgi' }
  }
  if (app !== undefined) return { kind: 'app', path: app, args: appArgs }
  if (program !== undefined) return { kind: 'program', command: program }
  if (kid !== undefined) return { kind: 'kid', command: kid }
  if (server !== undefined) return { kind: 'server', command: server }
  throw new InternalError('nothing serves the connections')
}

/** Computes the pool limits, deriving those that were not set from the number of CPUs. */
export function poolSize(
  explicit: Partial<Options & { kids: number; server: string }>,
  cpus: number,
): Pool {
  const defaultsToOneKid =
    explicit.server !== undefined || !hasClients({ listen: explicit.listen ?? [] })
  const kids = explicit.kids ?? (defaultsToOneKid ? 1 : undefined)
  if (kids !== undefined) {
    return { fixed: true, startKids: kids, minSpare: kids, maxSpare: kids, maxKids: kids }
  }
  const { minSpare = poolDefaults.minSpare } = explicit
  const { maxSpare = Math.max(poolDefaults.maxSpare, minSpare) } = explicit
  const { maxKids = Math.max(poolDefaults.maxKids, poolDefaults.maxKidsPerCpu * cpus) } = explicit
  const { startKids = minSpare === 0 ? 0 : Math.min(cpus, maxSpare, maxKids) } = explicit
  return { fixed: false, startKids, minSpare, maxSpare, maxKids }
}

/**
 * The default `drainGrace`. It is capped at half of `stopTimeout`, to leave time for other work.
 */
function defaultDrainGrace({ keepAliveTimeout, stopTimeout }: Options): number | undefined {
  return keepAliveTimeout && Math.min(keepAliveTimeout, Math.floor(stopTimeout / 2))
}

function deepFreeze<T extends object>(value: T): Readonly<T> {
  for (const inner of Object.values(value)) {
    if (typeof inner === 'object' && inner !== null) deepFreeze(inner)
  }
  return Object.freeze(value)
}

/** Creates the error for an unknown option. `where` describes its source, such as a file. */
export function unknownOptionError(name: string, where = ''): UsageError {
  const suggestion = findClosestWord(name, optionNames)
  const hint = suggestion === undefined ? '' : `, did you mean ${suggestion}?`
  return new UsageError(`unknown option ${describeValue(name)}${where}${hint}`)
}
