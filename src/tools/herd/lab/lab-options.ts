/** Parses and validates the lab's flags, before any process is started. */

import { UsageError } from '../../../common/errors.js'
import { descriptorLimit } from '../../../system/processes/descriptor-limits.js'
import { countEphemeralPorts } from '../../../system/sockets/network-namespace.js'
import { MAX_LAB_KIDS, shapeNames, sweepKidCounts } from '../load-shapes.js'
import type { RunLine } from '../results.js'
import { strategyNames } from '../strategies.js'
import { MAX_OPEN_CONNECTIONS } from './lab-load.js'

type LabOptions = RunLine['options']

/** The raw values of the flags that select what to run. */
export interface LabFlags {
  readonly strategies?: string | undefined
  readonly shapes?: string | undefined
  readonly kids?: string | undefined
  readonly rounds?: string | undefined
  readonly seconds?: string | undefined
  readonly clients?: string | undefined
  readonly rate?: string | undefined
  readonly seed?: string | undefined
  readonly quick?: boolean | undefined
}

/** The default flag values. */
export const labDefaults = {
  strategies: strategyNames.join(','),
  shapes: shapeNames.join(','),
  kids: '8',
  rounds: '5',
  seconds: '1',
  clients: '32',
  rate: '1000',
}

/** The defaults with --quick, chosen so that a run ends within a minute. */
export const quickDefaults = {
  strategies: 'accept,epoll,preforkd,cluster-rr,cluster-none',
  shapes: 'sweep',
  kids: '8',
  rounds: '3',
  seconds: '0.25',
}

/** The maximum number of distinct values in --kids. */
const maxKidCounts = 8

/**
 * Parses the flags.
 * @throws UsageError with a one-sentence message that names the flag
 */
export function parseLabOptions(flagValues: LabFlags, randomSeed: () => number): LabOptions {
  const isQuick = flagValues.quick === true
  const defaults = {
    ...labDefaults,
    ...(isQuick ? { ...quickDefaults, shapes: chooseQuickShapes(flagValues) } : {}),
  }
  const shapes = parseList('--shapes', flagValues.shapes ?? defaults.shapes, 'shape', shapeNames)
  const strategies = parseList(
    '--strategies',
    flagValues.strategies ?? defaults.strategies,
    'strategy',
    strategyNames,
  )
  return {
    kids: parseKidCounts(flagValues.kids ?? defaults.kids),
    rounds: parseInteger('--rounds', flagValues.rounds ?? defaults.rounds, 1, 100),
    seconds: parseDecimal('--seconds', flagValues.seconds ?? defaults.seconds, 0.1, 60),
    shapes,
    strategies,
    clients: parseInteger(
      '--clients',
      flagValues.clients ?? defaults.clients,
      1,
      MAX_OPEN_CONNECTIONS,
    ),
    rate: parseInteger('--rate', flagValues.rate ?? defaults.rate, 1, 20_000),
    seed:
      flagValues.seed === undefined
        ? randomSeed()
        : parseInteger('--seed', flagValues.seed, 0, 2 ** 31 - 1),
    quick: isQuick,
  }
}

/** The sweep would ignore --kids, --clients and --rate, so each selects a shape that uses it. */
function chooseQuickShapes({ kids, clients, rate }: LabFlags): string {
  const shapes = [kids && 'trickle', clients && 'saturate', rate && 'stall'].filter(Boolean)
  return shapes.join(',') || quickDefaults.shapes
}

function parseList<T extends string>(
  flag: string,
  text: string,
  noun: string,
  known: readonly T[],
): T[] {
  const names = text.split(',').map((name) => name.trim())
  const unknownName = names.find((name) => !(known as readonly string[]).includes(name))
  if (unknownName !== undefined) {
    throw new UsageError(
      `unknown ${noun} ${JSON.stringify(unknownName)} in ${flag}: expected one of ${known.join(', ')}`,
    )
  }
  return known.filter((name) => names.includes(name))
}

function parseKidCounts(text: string): number[] {
  const sizes = text.split(',').map((part) => parseInteger('--kids', part.trim(), 1, MAX_LAB_KIDS))
  const distinctSizes = [...new Set(sizes)].sort((a, b) => a - b)
  if (distinctSizes.length > maxKidCounts) {
    throw new UsageError(
      `--kids must be at most ${maxKidCounts} different numbers, not ${distinctSizes.length}`,
    )
  }
  return distinctSizes
}

/** @throws UsageError unless the flag's text is a whole number in the range */
export function parseInteger(flag: string, text: string, min: number, max: number): number {
  const value = /^\d{1,10}$/.test(text) ? Number(text) : Number.NaN
  if (value >= min && value <= max) return value
  throw new UsageError(
    `${flag} must be a whole number from ${min} to ${max}, not ${JSON.stringify(text)}`,
  )
}

function parseDecimal(flag: string, text: string, min: number, max: number): number {
  const value = /^\d{0,4}\.?\d{1,4}$/.test(text) ? Number(text) : Number.NaN
  if (value >= min && value <= max) return value
  throw new UsageError(
    `${flag} must be a number from ${min} to ${max}, not ${JSON.stringify(text)}`,
  )
}

/** The resource limits of this system. */
interface SystemLimits {
  /** The limit on open file descriptors per process. */
  readonly maxDescriptors: number
  /** The number of ephemeral ports. */
  readonly ephemeralPortCount: number
}

/** File descriptors reserved for the lab process itself, including short-lived ones. */
const reservedDescriptors = 64
/** Two pipes, a listener and the kid's stderr. */
const descriptorsPerKid = 6
/** For each open connection, the port of an earlier one may still be closing. */
const portsPerConnection = 2

/**
 * Checks that the system's resource limits are high enough for the run.
 * @throws UsageError that gives the limit, the required value and how to raise it
 */
export function checkSystemLimits(
  { kids, shapes, clients }: LabOptions,
  limits = readSystemLimits(),
): void {
  const maxKids = Math.max(...kids, ...(shapes.includes('sweep') ? sweepKidCounts : []))
  const maxConnections = shapes.some((shape) => shape === 'open' || shape === 'stall')
    ? MAX_OPEN_CONNECTIONS
    : clients
  const descriptors = reservedDescriptors + Math.max(maxKids * descriptorsPerKid, maxConnections)
  if (limits.maxDescriptors < descriptors) {
    throw new UsageError(
      `herd needs ${descriptors} descriptors for ${maxKids} kids and ${maxConnections} connections, but the limit is ${limits.maxDescriptors}: raise it (ulimit -n)`,
    )
  }
  const ports = maxConnections * portsPerConnection
  if (limits.ephemeralPortCount < ports) {
    throw new UsageError(
      `herd needs ${ports} local ports for ${maxConnections} connections, but there are ${limits.ephemeralPortCount}: widen net.ipv4.ip_local_port_range`,
    )
  }
}

function readSystemLimits(): SystemLimits {
  // If the number of ports is unknown and they run out, the failed connections are counted.
  return {
    maxDescriptors: descriptorLimit(),
    ephemeralPortCount: countEphemeralPorts() ?? Number.POSITIVE_INFINITY,
  }
}
