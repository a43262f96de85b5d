/** The value types of options, each with its parser, validator and formatter. */

import { fileURLToPath } from 'node:url'
import { absolutePath } from '../directory.js'
import { UsageError } from '../errors.js'
import { durationExpected, formatDuration, MAX_DURATION, parseDuration } from './durations.js'
import { formatSize, MAX_SIZE, parseSize, sizeExpected } from './sizes.js'

/**
 * A number of milliseconds, or a string with a unit: `500ms`, `5s`, `2m`, `1h`. From 1 ms to 24
 * days.
 */
export type Duration = number | string

/** A number of bytes, or a string with a unit: `300MB`, `1GiB`. From 1 MB to 1 PB. */
export type Size = number | string

/**
 * The value type of an option. `Input` is what a user may pass, and `Value` is the validated
 * result.
 */
export interface Kind<Given, Value> {
  /**
   * The value's placeholder in `--help`, in brackets if the bare flag means `on`. Undefined if the
   * option can only be set from code.
   */
  readonly placeholder: string | undefined
  /** Validates a value, or throws UsageError. `label` is the option's name as the user wrote it. */
  read(given: unknown, called: string): Value
  /** Formats the value for display. */
  write(value: NonNullable<Value>): string
  /** Converts the string of a flag or environment variable. By default the string is the value. */
  fromText?(text: string): unknown
  /** Whether leading and trailing whitespace is part of the value. */
  readonly isVerbatim?: boolean
  /** Whether the option can be off. Its value is then undefined. */
  readonly hasOff?: boolean
  /** Whether the flag can be repeated. */
  readonly isList?: boolean
  /**
   * Whether the value is a path, resolved relative to the file or directory in which it was set.
   */
  readonly isPath?: boolean
  /** Keywords that are accepted instead of a path. */
  readonly words?: readonly string[]
  /** Phantom member that carries the `Input` type. Never set. */
  readonly given?: Given
}

/** The lowest RSS limit for a kid, in bytes. A kid in any language needs at least this much. */
const MIN_RSS = 1_000_000
/** The largest uid or gid. The next value is (uid_t)-1, which means none. */
const MAX_ID = 2 ** 32 - 2

/** Formats a value for an error message. */
export function show(value: unknown): string {
  if (typeof value === 'string') {
    return JSON.stringify(value.length > 100 ? `${value.slice(0, 97)}...` : value)
  }
  if (Array.isArray(value)) return value.length === 0 ? 'an empty list' : 'a list'
  if (typeof value === 'object' && value !== null) return 'an object'
  return typeof value === 'function' ? 'a function' : String(value)
}

/** Throws the UsageError for an invalid value. */
export function refuse(called: string, expected: string, given: unknown): never {
  throw new UsageError(`${called} must be ${expected}, not ${show(given)}`)
}

/**
 * The label for a part of an option's value, such as `env.A in FILE`. A flag's label is unchanged.
 */
export function partOf(called: string, part: string | number): string {
  return called.replace(/^[a-z]\w*/, (name) => `${name}.${part}`)
}

function isWithin(value: unknown, least: number, most: number): value is number {
  return Number.isInteger(value) && Number(value) >= least && Number(value) <= most
}

/** An integer from `min` to `max`. */
export function integer(least: number, most: number): Kind<number, number> {
  return {
    placeholder: 'N',
    read(given, called) {
      // A configuration file may have the number in quotes.
      const number = typeof given === 'string' && /^-?\d+$/.test(given) ? Number(given) : given
      if (isWithin(number, least, most)) return number
      return refuse(called, `a whole number from ${least} to ${most}`, given)
    },
    write: String,
    // Leave a non-numeric string for `read` to reject.
    fromText: (text) => (/^\s*-?\d+\s*$/.test(text) ? Number(text) : text),
  }
}

/** An integer from `min` to `max`, or a keyword. */
export function integerOr<const Word extends string>(
  word: Word,
  least: number,
  most: number,
): Kind<number | Word, number | Word> {
  const number = integer(least, most)
  return {
    ...number,
    placeholder: `N|${word}`,
    read: (given, called) => (wordIn(given) === word ? word : number.read(given, called)),
  }
}

/** Normalizes a keyword: accepts any letter case, and booleans for `on` and `off`. */
function wordIn(given: unknown): unknown {
  if (typeof given === 'boolean') return given ? 'on' : 'off'
  return typeof given === 'string' ? given.toLowerCase() : given
}

/** One of several keywords. */
export function choice<const Word extends string>(
  words: readonly Word[],
  placeholder = words.join('|'),
): Kind<Word, Word> {
  const expected = `${words.slice(0, -1).join(', ')} or ${words.at(-1)}`
  return {
    placeholder,
    read(given, called) {
      const word = wordIn(given)
      return words.find((each) => each === word) ?? refuse(called, expected, given)
    },
    write: String,
  }
}

/** A string that matches a pattern. */
export function text(placeholder: string, expected: string, good: RegExp): Kind<string, string> {
  return {
    placeholder,
    read: (given, called) =>
      typeof given === 'string' && good.test(given) ? given : refuse(called, expected, given),
    write: (value) => JSON.stringify(value),
  }
}

/**
 * Reads a duration of at least 1 ms, in whole milliseconds. `word` is an alternative keyword to
 * mention in the error.
 */
function readDuration(given: unknown, called: string, word?: string): number {
  if (typeof given !== 'number' && typeof given !== 'string') {
    const or = word === undefined ? '' : `, or ${word}`
    return refuse(called, `${durationExpected}${or}, or a number of milliseconds`, given)
  }
  const ms = typeof given === 'number' ? given : parseDuration(given, called)
  if (isWithin(ms, 1, MAX_DURATION)) return ms
  return refuse(called, `from 1 to ${MAX_DURATION} (24 days), in whole milliseconds`, given)
}

/** A duration. */
export const duration: Kind<Duration, number> = {
  placeholder: 'TIME',
  read: readDuration,
  write: formatDuration,
}

/** A duration, or `off`, which becomes undefined. */
export const durationOrOff: Kind<Duration | 'off', number | undefined> = {
  placeholder: 'TIME|off',
  hasOff: true,
  read: (given, called) =>
    wordIn(given) === 'off' ? undefined : readDuration(given, called, 'off'),
  write: formatDuration,
}

/** A duration, or `never`. */
export const durationOrNever: Kind<Duration | 'never', number | 'never'> = {
  placeholder: 'TIME|never',
  read: (given, called) =>
    wordIn(given) === 'never' ? 'never' : readDuration(given, called, 'never'),
  write: (value) => (value === 'never' ? value : formatDuration(value)),
}

/** A kid's memory size in bytes, or `off`, which becomes undefined. */
export const sizeOrOff: Kind<Size | 'off', number | undefined> = {
  placeholder: 'SIZE|off',
  hasOff: true,
  read(given, called) {
    if (wordIn(given) === 'off') return undefined
    if (typeof given !== 'number' && typeof given !== 'string') {
      return refuse(called, `${sizeExpected}, or off, or a number of bytes`, given)
    }
    const size = typeof given === 'number' ? given : parseSize(given, called)
    if (isWithin(size, MIN_RSS, MAX_SIZE)) return size
    return refuse(called, `from ${MIN_RSS} (1MB) to ${MAX_SIZE} (1000TB), in whole bytes`, given)
  },
  write: formatSize,
}

/** A percentage, as a number or as a string with an optional `%`. The value is a fraction. */
export const percentage: Kind<number | string, number> = {
  placeholder: 'N%',
  read(given, called) {
    const isText = typeof given === 'string' && /^\d+(\.\d+)?%?$/.test(given)
    const percent = isText ? Number.parseFloat(given) : given
    if (typeof percent === 'number' && percent >= 0 && percent <= 100) return percent / 100
    return refuse(called, 'a percentage from 0% to 100%', given)
  },
  // Rounded, because some fractions have no exact binary form.
  write: (value) => `${Number((value * 100).toFixed(6))}%`,
}

/** A path, made absolute. `description` names the file in error messages. */
export function path(placeholder: string, what: string): Kind<string, string> {
  return {
    placeholder,
    isPath: true,
    read: (given, called) =>
      typeof given === 'string' && given.trim() !== '' && !given.includes('\0')
        ? absolutePath(given)
        : refuse(called, `the path of ${what}`, given),
    write: (value) => JSON.stringify(value),
  }
}

/** One or more paths, made absolute. `description` names the files in error messages. */
export function paths(what: string): Kind<string | readonly string[], readonly string[]> {
  const { placeholder, read } = path('FILE', what)
  const expected = `one or more paths of ${what}`
  return {
    placeholder,
    isPath: true,
    isList: true,
    read(given, called) {
      const all: unknown[] = Array.isArray(given) ? given : [given]
      return all.length > 0 ? all.map((one) => read(one, called)) : refuse(called, expected, given)
    },
    write: (value) => JSON.stringify(value),
  }
}

/** A module, given by its path or `file:` URL. The value is an absolute path. */
export const module: Kind<string | URL, string> = {
  placeholder: 'FILE',
  isPath: true,
  read(given, called) {
    const written = given instanceof URL ? given.href : given
    const expected = 'the path or the file: URL of a module'
    if (typeof written !== 'string' || written.trim() === '' || written.includes('\0')) {
      return refuse(called, expected, written)
    }
    if (!/^(file:|[a-z]+:\/\/)/i.test(written)) return absolutePath(written)
    try {
      return fileURLToPath(written)
    } catch {
      return refuse(called, expected, written)
    }
  },
  write: (value) => JSON.stringify(value),
}

/** A shell command line, or an array of a program and its arguments. */
export const command: Kind<string | readonly string[], string | readonly string[]> = {
  placeholder: 'COMMAND',
  read(given, called) {
    const isGood = (word: unknown): word is string =>
      typeof word === 'string' && word.trim() !== '' && !word.includes('\0')
    if (isGood(given)) return given
    if (Array.isArray(given) && given.length > 0 && given.every(isGood)) return [...given]
    return refuse(called, 'a command line, or a list of a program and its arguments', given)
  },
  write: (value) => JSON.stringify(value),
}

/** A user or group, by name or ID. Its existence is checked only when it is used. */
export function account(kind: 'user' | 'group'): Kind<string | number, string | number> {
  return {
    placeholder: kind.toUpperCase(),
    read(given, called) {
      const id = typeof given === 'string' && /^\d+$/.test(given) ? Number(given) : given
      if (isWithin(id, 0, MAX_ID)) return id
      // Allow the names that useradd accepts, plus the domains and dots of directory services.
      if (typeof id === 'string' && /^\w[\w.@\\-]*\$?$/.test(id)) return id
      return refuse(called, `the name or ID of a ${kind}`, given)
    },
    write: (value) => JSON.stringify(value),
  }
}

/** A value that can only be set from code, such as a function. */
export function codeOnly<Value>(
  expected: string,
  isGood: (given: unknown) => boolean,
): Kind<Value, Value> {
  return {
    placeholder: undefined,
    read: (given, called) => (isGood(given) ? (given as Value) : refuse(called, expected, given)),
    write: () => expected,
  }
}
