/**
 * Validates the options, fills in defaults and freezes the result. Runs at startup and on each
 * reload.
 */

import { availableParallelism } from 'node:os'
import { InternalError, UsageError } from '../errors.js'
import { refuseContradictions, standardOf } from './contradictions.js'
import { refuse, show } from './kinds.js'
import { hasClients } from './listen-address.js'
import { nearest } from './nearest.js'
import {
  hookNames,
  isOption,
  merged,
  type OptionName,
  type Options,
  optionNames,
  type Pool,
  type PreforkerOptions,
  rowOf,
} from './registry.js'
import type { Values } from './row.js'
import { usualPool } from './rows/pool.js'
import { ofProgram } from './rows/serving.js'
import type { Serves } from './serves.js'

/**
 * Returns the complete, validated and frozen options. Throws UsageError for the first invalid
 * option. `cpus` is the number of CPUs available to this process, and determines the default pool
 * size.
 */
export function parseOptions(input: PreforkerOptions, cores = availableParallelism()): Options {
  if (typeof input !== 'object' || input === null) refuse('options', 'an object', input)
  const given = readAll(input)
  const pool = poolSize(given as Partial<Options & { kids: number }>, cores)
  refuseContradictions(given, pool)
  const values: Record<string, unknown> = {}
  for (const name of optionNames) {
    if (merged.has(name)) continue
    // An option that was set to `off` is present with the value undefined.
    values[name] = Object.hasOwn(given, name) ? given[name] : standardOf(name, given)
  }
  const read = values as unknown as Options
  const hooks = Object.fromEntries(
    hookNames.filter((name) => given[name] !== undefined).map((name) => [name, given[name]]),
  )
  if (read.listen.length === 0 && given.app === undefined) {
    throw new UsageError(
      `listen: ${ofProgram} requires app, because nothing else opens its own listeners`,
    )
  }
  if (!hasClients(read) && given.app === undefined) {
    throw new UsageError('listen off requires app: nothing else can run without clients')
  }
  const options: Options = {
    ...{ blocking: 'off', waitReady: 'off', proxyProtocol: 'off' },
    ...read,
    ...pool,
    // Only a kid can find out where its program listens, so even an on-demand pool starts one.
    startKids: read.listen.length === 0 ? Math.max(1, pool.startKids) : pool.startKids,
    serves: servesOf(given as Given),
    given: optionNames.filter((name) => Object.hasOwn(given, name)),
    keepAliveGiven: Object.hasOwn(given, 'keepAliveTimeout'),
    // Without clients, default to one slot, because a one-slot kid may block indefinitely.
    slots: hasClients(read) || Object.hasOwn(given, 'slots') ? read.slots : 1,
    // A background job must not run in two releases at once.
    reloadStep: read.reloadStep ?? (hasClients(read) ? undefined : 0),
    leaveTimeout: Object.hasOwn(given, 'leaveTimeout') ? read.leaveTimeout : read.stopTimeout,
    drainGrace: Object.hasOwn(given, 'drainGrace') ? read.drainGrace : usualGrace(read),
    hooks,
  }
  // Do not freeze the logger, which belongs to the caller.
  return Object.freeze({ ...freeze({ ...options, log: undefined }), log: options.log })
}

/** Validates each explicitly set option on its own. */
function readAll(input: object): Values {
  const given: Record<string, unknown> = {}
  for (const [name, value] of Object.entries(input)) {
    if (!isOption(name)) throw unknownOption(name)
    if (value !== undefined) given[name] = rowOf(name).kind.read(value, name)
  }
  return given
}

/**
 * Validates one option on its own. `label` is how the user wrote it: `--slots`, `PREFORKD_SLOTS`,
 * `slots in FILE`.
 */
export function checkOption(name: OptionName, value: unknown, called: string): void {
  rowOf(name).kind.read(value, called)
}

type Given = Partial<
  Record<'handler' | 'app' | 'program' | 'kid' | 'server' | 'protocol', string>
> & {
  readonly appArgs?: readonly string[]
}

/** Builds the `serves` union. Exactly one of the five serving options is set. */
function servesOf(given: Given): Serves {
  const { handler, app, appArgs = [], program, kid, server, protocol = 'tcp' } = given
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
  given: Partial<Options & { kids: number; server: string }>,
  cores: number,
): Pool {
  const isOne = given.server !== undefined || !hasClients({ listen: given.listen ?? [] })
  const kids = given.kids ?? (isOne ? 1 : undefined)
  if (kids !== undefined) {
    return { fixed: true, startKids: kids, minSpare: kids, maxSpare: kids, maxKids: kids }
  }
  const { minSpare = usualPool.minSpare } = given
  const { maxSpare = Math.max(usualPool.maxSpare, minSpare) } = given
  const { maxKids = Math.max(usualPool.maxKids, usualPool.maxKidsPerCore * cores) } = given
  const { startKids = minSpare === 0 ? 0 : Math.min(cores, maxSpare, maxKids) } = given
  return { fixed: false, startKids, minSpare, maxSpare, maxKids }
}

/**
 * The default `drainGrace`. It is capped at half of `stopTimeout`, to leave time for other work.
 */
function usualGrace({ keepAliveTimeout, stopTimeout }: Options): number | undefined {
  return keepAliveTimeout && Math.min(keepAliveTimeout, Math.floor(stopTimeout / 2))
}

function freeze<T extends object>(value: T): Readonly<T> {
  for (const inner of Object.values(value)) {
    if (typeof inner === 'object' && inner !== null) freeze(inner)
  }
  return Object.freeze(value)
}

/** Creates the error for an unknown option. `where` describes its source, such as a file. */
export function unknownOption(name: string, where = ''): UsageError {
  const near = nearest(name, optionNames)
  const hint = near === undefined ? '' : `, did you mean ${near}?`
  return new UsageError(`unknown option ${show(name)}${where}${hint}`)
}
