/**
 * Rejects combinations of options that conflict, using the rules in the option rows and the
 * multi-option rules below.
 */

import { isDeepStrictEqual } from 'node:util'
import { throwUsageErrorIf, UsageError } from '../common/errors.js'
import { singleOptions } from './definitions/pool.js'
import { describeValue } from './kinds.js'
import { formatListenAddress } from './listen-address.js'
import {
  getOptionRow,
  groupRules,
  type OptionName,
  type Options,
  optionNames,
  type Pool,
} from './registry.js'
import type { CrossOptionRule, OptionValues } from './row.js'

export const servingNames = ['handler', 'app', 'program', 'kid', 'server'] as const

/**
 * An option's default value, which may differ for plain TCP, for programs that call listen(), and
 * with `single`.
 */
export function defaultValueOf(name: OptionName, givenOptions: OptionValues): unknown {
  const { protocol = 'tcp', app, single } = givenOptions
  if (single === 'on' && name in singleOptions) return (singleOptions as OptionValues)[name]
  const { kind, default: defaultValue, plainDefault, appDefault } = getOptionRow(name)
  const protocolDefault = protocol === 'tcp' ? (plainDefault ?? defaultValue) : defaultValue
  const rawDefault = app === undefined ? protocolDefault : (appDefault ?? protocolDefault)
  return rawDefault === undefined ? undefined : kind.read(rawDefault, name)
}

/** Whether an option is set to a non-default value. At its default it conflicts with nothing. */
function isNonDefault(name: string, givenOptions: OptionValues): boolean {
  const value = givenOptions[name]
  return (
    value !== undefined &&
    !isDeepStrictEqual(value, defaultValueOf(name as OptionName, givenOptions))
  )
}

/**
 * Describes an option in an error message. For an option with a keyword default, includes the
 * value.
 */
function describeOption(name: string, givenOptions: OptionValues): string {
  const { default: defaultValue, plainDefault } = getOptionRow(name as OptionName)
  const hasWord = typeof givenOptions[name] === 'string' && typeof defaultValue === 'string'
  return hasWord && plainDefault === undefined
    ? `${name} ${describeValue(givenOptions[name])}`
    : name
}

/**
 * The pairs of mutually exclusive options that involve `name`, in message order, with the reason.
 */
export function exclusionsOf(name: OptionName): { pair: [string, string]; why: string }[] {
  const { excludes = [], excludedBy = [] } = getOptionRow(name)
  return [
    ...excludes.flatMap(({ options, why }) =>
      options.map((other) => ({ pair: [name, other] as [string, string], why })),
    ),
    ...excludedBy.flatMap(({ options, why }) =>
      options.map((other) => ({ pair: [other, name] as [string, string], why })),
    ),
  ]
}

/** Whether two options are both set and mutually exclusive. */
export function areExclusive(
  one: OptionName,
  other: OptionName,
  givenOptions: OptionValues,
): boolean {
  const exclusions = [...exclusionsOf(one), ...exclusionsOf(other)]
  const isPair = exclusions.some(({ pair }) => pair.includes(one) && pair.includes(other))
  return isPair && isNonDefault(one, givenOptions) && isNonDefault(other, givenOptions)
}

function hasRequiredOptions(name: OptionName, givenOptions: OptionValues): boolean {
  return Object.entries(getOptionRow(name).needs?.options ?? {}).every(([other, values]) => {
    const value = givenOptions[other] ?? defaultValueOf(other as OptionName, givenOptions)
    return values === 'any' ? value !== undefined : values.some((each) => each === value)
  })
}

/** Whether an option could be set beside the given ones. */
export function isApplicable(name: OptionName, givenOptions: OptionValues): boolean {
  const isExcluded = optionNames
    .flatMap(exclusionsOf)
    .some(
      ({ pair }) =>
        pair.includes(name) &&
        pair.some((other) => other !== name && isNonDefault(other, givenOptions)),
    )
  return !isExcluded && hasRequiredOptions(name, givenOptions)
}

/** Throws UsageError for the first conflict between options. */
export function assertNoContradictions(givenOptions: OptionValues, pool: Pool): void {
  throwUsageErrorIf(
    servingNames.every((name) => givenOptions[name] === undefined),
    'one of these options is required: handler (a module that serves connections), app (a Node.js app that calls listen()), program (a command to run per connection), kid (a command that implements the kid protocol) or server (a command that accepts connections itself)',
  )
  for (const name of optionNames) {
    const { needs, shorterThan } = getOptionRow(name)
    for (const { pair, why } of exclusionsOf(name)) {
      const [one, other] = pair
      if (!isNonDefault(one, givenOptions) || !isNonDefault(other, givenOptions)) continue
      throw new UsageError(
        `${describeOption(one, givenOptions)} and ${describeOption(other, givenOptions)} cannot be combined: ${why}`,
      )
    }
    if (needs !== undefined && isNonDefault(name, givenOptions)) {
      throwUsageErrorIf(
        !hasRequiredOptions(name, givenOptions),
        `${name} requires ${describeRequiredOptions(needs.options)}: ${needs.why}`,
      )
    }
    if (shorterThan !== undefined) {
      const [own, longer] = [name, shorterThan.option as OptionName].map((each) =>
        Object.hasOwn(givenOptions, each) ? givenOptions[each] : defaultValueOf(each, givenOptions),
      )
      throwUsageErrorIf(
        typeof own === 'number' && own >= Number(longer),
        `${name} (${own} ms) must be shorter than ${shorterThan.option} (${longer} ms): ${shorterThan.why}`,
      )
    }
  }
  for (const { findViolation } of [...multiOptionRules, ...groupRules]) {
    const violation = findViolation(givenOptions, pool)
    if (violation !== undefined) throw new UsageError(violation)
  }
}

/** Describes the options that another one requires, such as `handler and protocol "tcp"`. */
export function describeRequiredOptions(
  options: Readonly<Record<string, readonly string[] | 'any'>>,
): string {
  return Object.entries(options)
    .map(([name, values]) =>
      values === 'any'
        ? name
        : `${name} ${values.map((value) => describeValue(value)).join(' or ')}`,
    )
    .join(' and ')
}

/** Rules that span several options, and so do not fit in one option's row. */
const multiOptionRules: readonly CrossOptionRule[] = [
  {
    options: ['startKids', 'minSpare'],
    rule: 'at most `maxKids`: the pool never grows beyond that',
    findViolation({ maxKids: given }, { maxKids, startKids, minSpare }) {
      const [name, count] = startKids > maxKids ? ['startKids', startKids] : ['minSpare', minSpare]
      if (Number(count) <= maxKids) return undefined
      const originText = given === undefined ? 'by default' : 'as given'
      return `${name} (${count}) must be at most maxKids (${maxKids} ${originText}): the pool never grows beyond that`
    },
  },
  {
    options: ['minSpare'],
    rule: 'at most `maxSpare`: kids would be started and retired endlessly',
    findViolation: (_, { minSpare, maxSpare }) =>
      minSpare > maxSpare
        ? `minSpare (${minSpare}) must be at most maxSpare (${maxSpare}): kids would be started and retired endlessly`
        : undefined,
  },
  {
    options: ['startKids'],
    rule: 'at least 1 unless `minSpare` is 0: minSpare requires idle kids at startup',
    findViolation: (_, { startKids, minSpare }) =>
      startKids === 0 && minSpare > 0
        ? `startKids (0) must be at least 1 unless minSpare is 0: minSpare (${minSpare}) requires idle kids at startup`
        : undefined,
  },
  {
    options: ['overloadReply'],
    rule: 'only with `shedAfter` or `overload` "abrupt": otherwise nothing is shed',
    findViolation: ({ overloadReply, overload, shedAfter }) =>
      overloadReply === undefined || overload === 'abrupt' || shedAfter !== undefined
        ? undefined
        : 'overloadReply requires shedAfter or overload "abrupt": otherwise nothing is shed, so no client gets the reply',
  },
  {
    options: ['shedAfter'],
    rule: 'not with a Unix socket in `listen`: the system does not report its queue length',
    findViolation({ shedAfter, listen = [] }) {
      const unixAddress = (listen as Options['listen']).find(({ kind }) => kind === 'unix')
      return shedAfter === undefined || unixAddress === undefined
        ? undefined
        : `shedAfter and listen ${describeValue(formatListenAddress(unixAddress))} cannot be combined: the system does not report the queue length of a Unix socket`
    },
  },
]
