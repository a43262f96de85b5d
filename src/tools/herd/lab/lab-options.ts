/** Parses and validates the lab's flags, before any process is started. */

import { readFileSync } from 'node:fs'
import { UsageError } from '../../../errors.js'
import { descriptorLimit } from '../../../system/processes/limits.js'
import type { RunLine } from '../results.js'
import { MOST_KIDS, shapeNames, sweepKids } from '../shapes.js'
import { strategyNames } from '../strategies.js'
import { MOST_OPEN } from './lab-load.js'

export type LabOptions = RunLine['options']

/** The raw values of the flags that select what to run. */
export interface LabTexts {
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

interface Defaults {
  readonly shapes: string
  readonly kids: string
  readonly rounds: string
  readonly seconds: string
}

/** The default flag values. */
export const labDefaults: Defaults & { readonly clients: string; readonly rate: string } = {
  shapes: shapeNames.join(','),
  kids: '8',
  rounds: '5',
  seconds: '1',
  clients: '32',
  rate: '1000',
}

/** The defaults with --quick, chosen so that a run ends within a minute. */
export const quickDefaults: Defaults = {
  shapes: 'trickle,saturate,burst,stall',
  kids: '8',
  rounds: '2',
  seconds: '0.25',
}

/** The maximum number of distinct values in --kids. */
const mostSizes = 8

/**
 * Parses the flags.
 * @throws UsageError with a one-sentence message that names the flag
 */
export function readLabOptions(texts: LabTexts, randomSeed: () => number): LabOptions {
  const quick = texts.quick === true
  const defaults = { ...labDefaults, ...(quick ? quickDefaults : {}) }
  const shapes = listOf('--shapes', texts.shapes ?? defaults.shapes, 'shape', shapeNames)
  const strategies = listOf(
    '--strategies',
    texts.strategies ?? strategyNames.join(','),
    'strategy',
    strategyNames,
  )
  return {
    kids: sizesOf(texts.kids ?? defaults.kids),
    rounds: wholeOf('--rounds', texts.rounds ?? defaults.rounds, 1, 100),
    seconds: numberOf('--seconds', texts.seconds ?? defaults.seconds, 0.1, 60),
    shapes,
    strategies,
    clients: wholeOf('--clients', texts.clients ?? defaults.clients, 1, MOST_OPEN),
    rate: wholeOf('--rate', texts.rate ?? defaults.rate, 1, 20_000),
    seed: texts.seed === undefined ? randomSeed() : wholeOf('--seed', texts.seed, 0, 2 ** 31 - 1),
    quick,
  }
}

function listOf<T extends string>(
  flag: string,
  text: string,
  what: string,
  known: readonly T[],
): T[] {
  const names = text.split(',').map((name) => name.trim())
  const stranger = names.find((name) => !(known as readonly string[]).includes(name))
  if (stranger !== undefined) {
    const list = known.join(', ')
    throw new UsageError(
      `unknown ${what} ${JSON.stringify(stranger)} in ${flag}: expected one of ${list}`,
    )
  }
  const asked = new Set(names)
  return known.filter((name) => asked.has(name))
}

function sizesOf(text: string): number[] {
  const sizes = text.split(',').map((part) => wholeOf('--kids', part.trim(), 1, MOST_KIDS))
  const distinct = [...new Set(sizes)].sort((a, b) => a - b)
  if (distinct.length > mostSizes) {
    throw new UsageError(
      `--kids must be at most ${mostSizes} different numbers, not ${distinct.length}`,
    )
  }
  return distinct
}

function wholeOf(flag: string, text: string, least: number, most: number): number {
  const value = /^\d{1,10}$/.test(text) ? Number(text) : Number.NaN
  if (value >= least && value <= most) return value
  throw new UsageError(
    `${flag} must be a whole number from ${least} to ${most}, not ${JSON.stringify(text)}`,
  )
}

function numberOf(flag: string, text: string, least: number, most: number): number {
  const value = /^\d{0,4}\.?\d{1,4}$/.test(text) ? Number(text) : Number.NaN
  if (value >= least && value <= most) return value
  throw new UsageError(
    `${flag} must be a number from ${least} to ${most}, not ${JSON.stringify(text)}`,
  )
}

/** The resource limits of this system. */
export interface Grants {
  /** The limit on open file descriptors per process. */
  readonly descriptors: number
  /** The number of ephemeral ports. */
  readonly ports: number
}

/** File descriptors reserved for the lab process itself, including short-lived ones. */
const ownDescriptors = 64
/** Two pipes, a listener and the kid's stderr. */
const descriptorsPerKid = 6
/** For each open connection, the port of an earlier one may still be closing. */
const portsPerConnection = 2

/**
 * Checks that the system's resource limits are high enough for the run.
 * @throws UsageError that gives the limit, the required value and how to raise it
 */
export function checkGrants({ kids, shapes, clients }: LabOptions, grants = grantsHere()): void {
  const most = Math.max(...kids, ...(shapes.includes('sweep') ? sweepKids : []))
  const open = shapes.some((shape) => shape === 'open' || shape === 'stall') ? MOST_OPEN : clients
  const descriptors = ownDescriptors + Math.max(most * descriptorsPerKid, open)
  if (grants.descriptors < descriptors) {
    throw new UsageError(
      `herd needs ${descriptors} descriptors for ${most} kids and ${open} connections, but the limit is ${grants.descriptors}: raise it (ulimit -n)`,
    )
  }
  const ports = open * portsPerConnection
  if (grants.ports < ports) {
    throw new UsageError(
      `herd needs ${ports} local ports for ${open} connections, but there are ${grants.ports}: widen net.ipv4.ip_local_port_range`,
    )
  }
}

function grantsHere(): Grants {
  return { descriptors: descriptorLimit(), ports: localPorts() }
}

function localPorts(): number {
  try {
    const range = readFileSync('/proc/sys/net/ipv4/ip_local_port_range', 'latin1')
    const [first, last] = range.trim().split(/\s+/).map(Number)
    return Number(last) - Number(first) + 1
  } catch {
    // A container may hide this file. If the ports then run out, the failed connections are
    // counted.
    return Number.POSITIVE_INFINITY
  }
}
