/**
 * Rejects combinations of options that conflict, using the rules in the option rows and the
 * multi-option rules below.
 */

import { isDeepStrictEqual } from 'node:util'
import { refuseIf, UsageError } from '../errors.js'
import { show } from './kinds.js'
import { formatListenAddress } from './listen-address.js'
import {
  addedRules,
  type OptionName,
  type Options,
  optionNames,
  type Pool,
  rowOf,
} from './registry.js'
import type { Rule, Values } from './row.js'

export const servingNames = ['handler', 'app', 'program', 'kid', 'server'] as const

/**
 * An option's default value, which may differ for plain TCP and for programs that call listen().
 */
export function standardOf(name: OptionName, { protocol = 'tcp', app }: Values): unknown {
  const { kind, default: standard, plainDefault, appDefault } = rowOf(name)
  const usual = protocol === 'tcp' ? (plainDefault ?? standard) : standard
  const given = app === undefined ? usual : (appDefault ?? usual)
  return given === undefined ? undefined : kind.read(given, name)
}

/** Whether an option is set to a non-default value. At its default it conflicts with nothing. */
function counts(name: string, given: Values): boolean {
  const value = given[name]
  return value !== undefined && !isDeepStrictEqual(value, standardOf(name as OptionName, given))
}

/**
 * Describes an option in an error message. For an option with a keyword default, includes the
 * value.
 */
function named(name: string, given: Values): string {
  const { default: standard, plainDefault } = rowOf(name as OptionName)
  const hasWord = typeof given[name] === 'string' && typeof standard === 'string'
  return hasWord && plainDefault === undefined ? `${name} ${show(given[name])}` : name
}

/**
 * The pairs of mutually exclusive options that involve `name`, in message order, with the reason.
 */
export function exclusionsOf(name: OptionName): { pair: [string, string]; why: string }[] {
  const { excludes = [], excludedBy = [] } = rowOf(name)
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
export function exclude(one: OptionName, other: OptionName, given: Values): boolean {
  const all = [...exclusionsOf(one), ...exclusionsOf(other)]
  const isPair = all.some(({ pair }) => pair.includes(one) && pair.includes(other))
  return isPair && counts(one, given) && counts(other, given)
}

/** Throws UsageError for the first conflict between options. */
export function refuseContradictions(given: Values, pool: Pool): void {
  refuseIf(
    servingNames.every((name) => given[name] === undefined),
    'one of these options is required: handler (a module that serves connections), app (a Node.js app that calls listen()), program (a command to run per connection), kid (a command that implements the kid protocol) or server (a command that accepts connections itself)',
  )
  for (const name of optionNames) {
    const { needs, shorterThan } = rowOf(name)
    for (const { pair, why } of exclusionsOf(name)) {
      const [one, other] = pair
      if (!counts(one, given) || !counts(other, given)) continue
      throw new UsageError(
        `${named(one, given)} and ${named(other, given)} cannot be combined: ${why}`,
      )
    }
    if (needs !== undefined && counts(name, given)) {
      const isThere = Object.entries(needs.options).every(([other, values]) => {
        const value = given[other] ?? standardOf(other as OptionName, given)
        return values === 'any' ? value !== undefined : values.some((each) => each === value)
      })
      refuseIf(!isThere, `${name} requires ${needed(needs.options)}: ${needs.why}`)
    }
    if (shorterThan !== undefined) {
      const [own, longer] = [name, shorterThan.option as OptionName].map((each) =>
        Object.hasOwn(given, each) ? given[each] : standardOf(each, given),
      )
      refuseIf(
        typeof own === 'number' && own >= Number(longer),
        `${name} (${own} ms) must be shorter than ${shorterThan.option} (${longer} ms): ${shorterThan.why}`,
      )
    }
  }
  for (const { broken } of [...among, ...addedRules]) {
    const sentence = broken(given, pool)
    if (sentence !== undefined) throw new UsageError(sentence)
  }
}

/** Describes the options that another one requires, such as `handler and protocol "tcp"`. */
export function needed(options: Readonly<Record<string, readonly string[] | 'any'>>): string {
  return Object.entries(options)
    .map(([name, values]) =>
      values === 'any' ? name : `${name} ${values.map((value) => show(value)).join(' or ')}`,
    )
    .join(' and ')
}

/** Rules that span several options, and so do not fit in one option's row. */
const among: readonly Rule[] = [
  {
    options: ['startKids', 'minSpare'],
    rule: 'at most `maxKids`: the pool never grows beyond that',
    broken({ maxKids: given }, { maxKids, startKids, minSpare }) {
      const [name, count] = startKids > maxKids ? ['startKids', startKids] : ['minSpare', minSpare]
      if (Number(count) <= maxKids) return undefined
      const from = given === undefined ? 'by default' : 'as given'
      return `${name} (${count}) must be at most maxKids (${maxKids} ${from}): the pool never grows beyond that`
    },
  },
  {
    options: ['minSpare'],
    rule: 'at most `maxSpare`: kids would be started and retired endlessly',
    broken: (_, { minSpare, maxSpare }) =>
      minSpare > maxSpare
        ? `minSpare (${minSpare}) must be at most maxSpare (${maxSpare}): kids would be started and retired endlessly`
        : undefined,
  },
  {
    options: ['startKids'],
    rule: 'at least 1 unless `minSpare` is 0: minSpare requires idle kids at startup',
    broken: (_, { startKids, minSpare }) =>
      startKids === 0 && minSpare > 0
        ? `startKids (0) must be at least 1 unless minSpare is 0: minSpare (${minSpare}) requires idle kids at startup`
        : undefined,
  },
  {
    options: ['overloadReply'],
    rule: 'only with `shedAfter` or `overload` "abrupt": otherwise nothing is shed',
    broken: ({ overloadReply, overload, shedAfter }) =>
      overloadReply === undefined || overload === 'abrupt' || shedAfter !== undefined
        ? undefined
        : 'overloadReply requires shedAfter or overload "abrupt": otherwise nothing is shed, so no client gets the reply',
  },
  {
    options: ['shedAfter'],
    rule: 'not with a Unix socket in `listen`: the system does not report its queue length',
    broken({ shedAfter, listen = [] }) {
      const unix = (listen as Options['listen']).find(({ kind }) => kind === 'unix')
      return shedAfter === undefined || unix === undefined
        ? undefined
        : `shedAfter and listen ${show(formatListenAddress(unix))} cannot be combined: the system does not report the queue length of a Unix socket`
    },
  },
]
