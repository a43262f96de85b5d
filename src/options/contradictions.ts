/**
 * Rejects combinations of options that conflict, using the rules in the option rows and the
 * multi-option rules below.
 */

import { isDeepStrictEqual } from 'node:util'
import { throwUsageErrorIf, UsageError } from '../common/errors.js'
import { formatListenAddress } from './listen-address.js'
import type { CrossOptionRule, OptionValues } from './option-definition.js'
import { describeValue } from './option-kinds.js'
import {
  crossOptionRules,
  getOptionDefinition,
  type OptionName,
  type Options,
  optionNames,
  type PoolSizeLimits,
} from './registry.js'
import { singleModeOptions } from './single-copy.js'

export const servingOptionNames = ['handler', 'app', 'program', 'kid', 'server'] as const

/**
 * An option's default value, which may differ for plain TCP, for apps that call listen(), and
 * with `single`.
 */
export function defaultValueOf(name: OptionName, givenOptions: OptionValues): unknown {
  const { protocol = 'tcp', app, single } = givenOptions
  if (single === 'on' && name in singleModeOptions) return (singleModeOptions as OptionValues)[name]
  const { kind, default: defaultValue, plainTcpDefault, appDefault } = getOptionDefinition(name)
  const protocolDefault = protocol === 'tcp' ? (plainTcpDefault ?? defaultValue) : defaultValue
  const rawDefault = app === undefined ? protocolDefault : (appDefault ?? protocolDefault)
  return rawDefault === undefined ? undefined : kind.parse(rawDefault, name)
}

/** Whether an option is set to neither its default nor a compatible value, which never conflict. */
function isNonDefault(name: string, givenOptions: OptionValues): boolean {
  const value = givenOptions[name]
  return (
    value !== undefined &&
    !getOptionDefinition(name as OptionName).compatibleValues?.includes(value) &&
    !isDeepStrictEqual(value, defaultValueOf(name as OptionName, givenOptions))
  )
}

/**
 * Describes an option in an error message. For an option with a keyword default, includes the
 * value.
 */
function describeOption(name: string, givenOptions: OptionValues): string {
  const { default: defaultValue, plainTcpDefault } = getOptionDefinition(name as OptionName)
  const hasWord = typeof givenOptions[name] === 'string' && typeof defaultValue === 'string'
  return hasWord && plainTcpDefault === undefined
    ? `${name} ${describeValue(givenOptions[name])}`
    : name
}

/**
 * The pairs of mutually exclusive options that involve `name`, in message order, with the reason.
 */
function findExclusivePairs(name: OptionName): { pair: [string, string]; reason: string }[] {
  const { excludes = [], excludedBy = [] } = getOptionDefinition(name)
  return [
    ...excludes.flatMap(({ options, reason }) =>
      options.map((other) => ({ pair: [name, other] as [string, string], reason })),
    ),
    ...excludedBy.flatMap(({ options, reason }) =>
      options.map((other) => ({ pair: [other, name] as [string, string], reason })),
    ),
  ]
}

/** Whether two options are both set and mutually exclusive. */
export function areMutuallyExclusive(
  one: OptionName,
  other: OptionName,
  givenOptions: OptionValues,
): boolean {
  const exclusions = [...findExclusivePairs(one), ...findExclusivePairs(other)]
  const isPair = exclusions.some(({ pair }) => pair.includes(one) && pair.includes(other))
  return isPair && isNonDefault(one, givenOptions) && isNonDefault(other, givenOptions)
}

function hasRequiredOptions(name: OptionName, givenOptions: OptionValues): boolean {
  const { options = {}, alternative } = getOptionDefinition(name).requiredOptions ?? {}
  if (alternative !== undefined && givenOptions[alternative] !== undefined) return true
  return Object.entries(options).every(([other, values]) => {
    const value = givenOptions[other] ?? defaultValueOf(other as OptionName, givenOptions)
    return values === 'any' ? value !== undefined : values.some((each) => each === value)
  })
}

/** Whether an option could be set beside the given ones. */
export function isOptionApplicable(name: OptionName, givenOptions: OptionValues): boolean {
  const isExcluded = optionNames
    .flatMap(findExclusivePairs)
    .some(
      ({ pair }) =>
        pair.includes(name) &&
        pair.some((other) => other !== name && isNonDefault(other, givenOptions)),
    )
  return !isExcluded && hasRequiredOptions(name, givenOptions)
}

/** Throws UsageError for the first conflict between options. */
export function assertNoContradictions(givenOptions: OptionValues, pool: PoolSizeLimits): void {
  throwUsageErrorIf(
    servingOptionNames.every((name) => givenOptions[name] === undefined),
    'one of these options is required: handler (a module that serves connections), app (a Node.js app that calls listen()), program (a command to run per connection), kid (a command that implements the kid protocol) or server (a command that accepts connections itself)',
  )
  for (const name of optionNames) {
    const { requiredOptions, shorterThan } = getOptionDefinition(name)
    for (const { pair, reason } of findExclusivePairs(name)) {
      const [one, other] = pair
      if (!isNonDefault(one, givenOptions) || !isNonDefault(other, givenOptions)) continue
      throw new UsageError(
        `${describeOption(one, givenOptions)} and ${describeOption(other, givenOptions)} cannot be combined: ${reason}`,
      )
    }
    if (requiredOptions !== undefined && isNonDefault(name, givenOptions)) {
      throwUsageErrorIf(
        !hasRequiredOptions(name, givenOptions),
        `${name} requires ${describeRequiredOptions(requiredOptions.options)}: ${requiredOptions.reason}`,
      )
    }
    if (shorterThan !== undefined) {
      const [own, longer] = [name, shorterThan.option as OptionName].map((each) =>
        Object.hasOwn(givenOptions, each) ? givenOptions[each] : defaultValueOf(each, givenOptions),
      )
      throwUsageErrorIf(
        typeof own === 'number' && own >= Number(longer),
        `${name} (${own} ms) must be shorter than ${shorterThan.option} (${longer} ms): ${shorterThan.reason}`,
      )
    }
  }
  for (const { findViolation } of [...multiOptionRules, ...crossOptionRules]) {
    const violation = findViolation(givenOptions, pool)
    if (violation !== undefined) throw new UsageError(violation)
  }
}

/** Describes the options that another one requires, such as `handler and protocol "tcp"`. */
function describeRequiredOptions(
  options: Readonly<Record<string, readonly string[] | 'any'>>,
): string {
  return Object.entries(options)
    .map(([name, values]) =>
      values === 'any' ? name : `${name} ${values.map(describeValue).join(' or ')}`,
    )
    .join(' and ')
}

/** Rules that span several options, and so do not fit in one option's row. */
const multiOptionRules: readonly CrossOptionRule[] = [
  {
    options: ['startKids', 'minSpare'],
    description: 'at most `maxKids`: the pool never grows beyond that',
    findViolation({ maxKids: given }, { maxKids, startKids, minSpare }) {
      const [name, count] = startKids > maxKids ? ['startKids', startKids] : ['minSpare', minSpare]
      if (Number(count) <= maxKids) return undefined
      const originText = given === undefined ? 'by default' : 'as given'
      return `${name} (${count}) must be at most maxKids (${maxKids} ${originText}): the pool never grows beyond that`
    },
  },
  {
    options: ['minSpare'],
    description: 'at most `maxSpare`: kids would be started and retired endlessly',
    findViolation: (_, { minSpare, maxSpare }) =>
      minSpare > maxSpare
        ? `minSpare (${minSpare}) must be at most maxSpare (${maxSpare}): kids would be started and retired endlessly`
        : undefined,
  },
  {
    options: ['startKids'],
    description: 'at least 1 unless `minSpare` is 0: minSpare requires idle kids at startup',
    findViolation: (_, { startKids, minSpare }) =>
      startKids === 0 && minSpare > 0
        ? `startKids (0) must be at least 1 unless minSpare is 0: minSpare (${minSpare}) requires idle kids at startup`
        : undefined,
  },
  {
    options: ['shedAfter'],
    description: 'not with a Unix socket in `listen`: the system does not report its queue length',
    findViolation({ shedAfter, listen = [] }) {
      const unixAddress = (listen as Options['listen']).find(({ kind }) => kind === 'unix')
      return shedAfter === undefined || unixAddress === undefined
        ? undefined
        : `shedAfter and listen ${describeValue(formatListenAddress(unixAddress))} cannot be combined: the system does not report the queue length of a Unix socket`
    },
  },
]
