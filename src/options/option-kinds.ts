/** The value types of options, each with its parser, validator and formatter. */

import { fileURLToPath } from 'node:url'
import { absolutePath } from '../common/directory.js'
import { UsageError } from '../common/errors.js'
import {
  expectedDurationText,
  MAX_DURATION_MS,
  parseDuration,
  stringifyDuration,
} from './durations.js'
import { expectedSizeText, formatSize, MAX_SIZE_BYTES, parseSize } from './sizes.js'

/**
 * A number of milliseconds, or a string with a unit: `500ms`, `5s`, `2m`, `1h`. From 1 ms to 24
 * days.
 */
export type Duration = number | string

/** A number of bytes, or a string with a unit: `300MB`, `1GiB`. From 1 MB to 1 PB. */
export type Size = number | string

/** The keywords, with `true` for `on` and `false` for `off`. See `normalizeKeyword`. */
export type KeywordInput<Word extends string> = Word extends 'on'
  ? Word | true
  : Word extends 'off'
    ? Word | false
    : Word

/**
 * The value type of an option. `Input` is what a user may pass, and `Value` is the validated
 * result.
 */
export interface OptionKind<Input, Value> {
  /**
   * The value's placeholder in `--help`, in brackets if the bare flag means `on`. Undefined if the
   * option can only be set from code.
   */
  readonly placeholder: string | undefined
  /** Validates a value, or throws UsageError. `label` is the option's name as the user wrote it. */
  parse(input: unknown, label: string): Value
  /** Formats the value for display. */
  format(value: NonNullable<Value>): string
  /** Converts the string of a flag or environment variable. By default the string is the value. */
  fromText?(text: string): unknown
  /** Whether leading and trailing whitespace is part of the value. */
  readonly isVerbatim?: boolean
  /** Whether the option can be off. Its value is then undefined. */
  readonly canBeOff?: boolean
  /** Whether the flag can be repeated. */
  readonly isList?: boolean
  /**
   * Whether the value is a path, resolved relative to the file or directory in which it was set.
   */
  readonly isPath?: boolean
  /** Like `isPath`, for text of which only a part may be a path. */
  resolvePathIn?(text: string, directory: string): string
  /** Keywords that are accepted instead of a path. */
  readonly pathKeywords?: readonly string[]
  /** Phantom member that carries the `Input` type. Never set. */
  readonly inputType?: Input
}

/** The lowest RSS limit for a kid, in bytes. A kid in any language needs at least this much. */
const MIN_RSS_BYTES = 1_000_000
/** The largest uid or gid. The next value is (uid_t)-1, which means none. */
const MAX_ACCOUNT_ID = 2 ** 32 - 2

/** Formats a value for an error message. */
export function describeValue(value: unknown): string {
  if (typeof value === 'string') {
    return JSON.stringify(value.length > 100 ? `${value.slice(0, 97)}...` : value)
  }
  if (Array.isArray(value)) return value.length === 0 ? 'an empty list' : 'a list'
  if (typeof value === 'object' && value !== null) return 'an object'
  return typeof value === 'function' ? 'a function' : String(value)
}

/** Throws the UsageError for an invalid value. */
export function throwInvalidValue(label: string, expected: string, input: unknown): never {
  throw new UsageError(`${label} must be ${expected}, not ${describeValue(input)}`)
}

/**
 * The label for a part of an option's value, such as `env.A in FILE`. A flag's label is unchanged.
 */
export function labelForPart(label: string, part: string | number): string {
  return label.replace(/^[a-z]\w*/, (name) => `${name}.${part}`)
}

function isIntegerInRange(value: unknown, min: number, max: number): value is number {
  return Number.isInteger(value) && Number(value) >= min && Number(value) <= max
}

/** An integer from `min` to `max`. */
export function integerKind(min: number, max: number): OptionKind<number, number> {
  return {
    placeholder: 'N',
    parse(input, label) {
      // A configuration file may have the number in quotes.
      const number = typeof input === 'string' && /^-?\d+$/.test(input) ? Number(input) : input
      if (isIntegerInRange(number, min, max)) return number
      return throwInvalidValue(label, `a whole number from ${min} to ${max}`, input)
    },
    format: String,
    // Leave a non-numeric string for `parse` to reject.
    fromText: (text) => (/^\s*-?\d+\s*$/.test(text) ? Number(text) : text),
  }
}

/** An integer from `min` to `max`, or a keyword. */
export function integerOrKeywordKind<const Word extends string>(
  word: Word,
  min: number,
  max: number,
): OptionKind<number | KeywordInput<Word>, number | Word> {
  const number = integerKind(min, max)
  return {
    ...number,
    placeholder: `N|${word}`,
    parse: (input, label) => (normalizeKeyword(input) === word ? word : number.parse(input, label)),
  }
}

/** Normalizes a keyword: accepts any letter case, and booleans for `on` and `off`. */
function normalizeKeyword(input: unknown): unknown {
  if (typeof input === 'boolean') return input ? 'on' : 'off'
  return typeof input === 'string' ? input.toLowerCase() : input
}

/**
 * Takes a single word as a list of one, as a flag does. Text with spaces is left for the caller to
 * reject, because it may mean one word or several.
 */
export function toWordList(input: unknown): unknown {
  return typeof input === 'string' && /^\S+$/.test(input) ? [input] : input
}

/** One of several keywords. */
export function choiceKind<const Word extends string>(
  words: readonly Word[],
  placeholder = words.join('|'),
): OptionKind<KeywordInput<Word>, Word> {
  const expected = `${words.slice(0, -1).join(', ')} or ${words.at(-1)}`
  return {
    placeholder,
    parse(input, label) {
      const word = normalizeKeyword(input)
      const choice = words.find((each) => each.toLowerCase() === word)
      return choice ?? throwInvalidValue(label, expected, input)
    },
    format: String,
  }
}

/** A string that matches a pattern. */
export function textKind(
  placeholder: string,
  expected: string,
  pattern: RegExp,
): OptionKind<string, string> {
  return {
    placeholder,
    parse: (input, label) =>
      typeof input === 'string' && pattern.test(input)
        ? input
        : throwInvalidValue(label, expected, input),
    format: (value) => JSON.stringify(value),
  }
}

/**
 * Reads a duration of at least 1 ms, in whole milliseconds. `word` is an alternative keyword to
 * mention in the error.
 */
function readDuration(input: unknown, label: string, word?: string): number {
  if (typeof input !== 'number' && typeof input !== 'string') {
    const keywordSuffix = word === undefined ? '' : `, or ${word}`
    return throwInvalidValue(
      label,
      `${expectedDurationText}${keywordSuffix}, or a number of milliseconds`,
      input,
    )
  }
  const ms = typeof input === 'number' ? input : parseDuration(input, label)
  if (isIntegerInRange(ms, 1, MAX_DURATION_MS)) return ms
  return throwInvalidValue(
    label,
    `from 1 to ${MAX_DURATION_MS} (24 days), in whole milliseconds`,
    input,
  )
}

/** A duration. */
export const durationKind: OptionKind<Duration, number> = {
  placeholder: 'TIME',
  parse: readDuration,
  format: stringifyDuration,
}

/** A duration, or `off`, which becomes undefined. */
export const durationOrOffKind: OptionKind<Duration | KeywordInput<'off'>, number | undefined> = {
  placeholder: 'TIME|off',
  canBeOff: true,
  parse: (input, label) =>
    normalizeKeyword(input) === 'off' ? undefined : readDuration(input, label, 'off'),
  format: stringifyDuration,
}

/** Like `durationOrOffKind`, but zero, with or without a unit, also means `off`. */
export const delayKind: OptionKind<Duration | KeywordInput<'off'>, number | undefined> = {
  ...durationOrOffKind,
  parse(input, label) {
    if (input === 0 || input === '0' || normalizeKeyword(input) === 'off') return undefined
    const isZero = typeof input === 'string' && parseDuration(input, label) === 0
    return isZero ? undefined : readDuration(input, label, 'off')
  },
}

/** A duration, or `never`. */
export const durationOrNeverKind: OptionKind<Duration | 'never', number | 'never'> = {
  placeholder: 'TIME|never',
  parse: (input, label) =>
    normalizeKeyword(input) === 'never' ? 'never' : readDuration(input, label, 'never'),
  format: (value) => (value === 'never' ? value : stringifyDuration(value)),
}

/** `on`, `off` or a duration. */
export const switchOrDurationKind: OptionKind<
  Duration | KeywordInput<'on' | 'off'>,
  number | 'on' | 'off'
> = {
  placeholder: 'on|off|TIME',
  parse: (input, label) => {
    const word = normalizeKeyword(input)
    return word === 'on' || word === 'off' ? word : readDuration(input, label, 'on or off')
  },
  format: (value) => (typeof value === 'string' ? value : stringifyDuration(value)),
}

/** A kid's memory size in bytes, or `off`, which becomes undefined. */
export const sizeOrOffKind: OptionKind<Size | KeywordInput<'off'>, number | undefined> = {
  placeholder: 'SIZE|off',
  canBeOff: true,
  parse(input, label) {
    if (normalizeKeyword(input) === 'off') return undefined
    if (typeof input !== 'number' && typeof input !== 'string') {
      return throwInvalidValue(label, `${expectedSizeText}, or off, or a number of bytes`, input)
    }
    const size = typeof input === 'number' ? input : parseSize(input, label)
    if (isIntegerInRange(size, MIN_RSS_BYTES, MAX_SIZE_BYTES)) return size
    return throwInvalidValue(
      label,
      `from ${MIN_RSS_BYTES} (1MB) to ${MAX_SIZE_BYTES} (1000TB), in whole bytes`,
      input,
    )
  },
  format: formatSize,
}

/** A percentage, as a number or as a string with an optional `%`. The value is a fraction. */
export const percentageKind: OptionKind<number | string, number> = {
  placeholder: 'N%',
  parse(input, label) {
    const isText = typeof input === 'string' && /^\d+(\.\d+)?%?$/.test(input)
    const percent = isText ? Number.parseFloat(input) : input
    if (typeof percent === 'number' && percent >= 0 && percent <= 100) return percent / 100
    return throwInvalidValue(label, 'a percentage from 0% to 100%', input)
  },
  // Rounded, because some fractions have no exact binary form.
  format: (value) => `${Number((value * 100).toFixed(6))}%`,
}

/** A path, made absolute. `description` names the file in error messages. */
export function pathKind(placeholder: string, description: string): OptionKind<string, string> {
  return {
    placeholder,
    isPath: true,
    parse: (input, label) =>
      typeof input === 'string' && input.trim() !== '' && !input.includes('\0')
        ? absolutePath(input)
        : throwInvalidValue(label, `the path of ${description}`, input),
    format: (value) => JSON.stringify(value),
  }
}

/** One or more paths, made absolute. `description` names the files in error messages. */
export function pathListKind(
  description: string,
): OptionKind<string | readonly string[], readonly string[]> {
  const { placeholder, parse } = pathKind('FILE', description)
  const expected = `one or more paths of ${description}`
  return {
    placeholder,
    isPath: true,
    isList: true,
    parse(input, label) {
      const inputs: unknown[] = Array.isArray(input) ? input : [input]
      return inputs.length > 0
        ? inputs.map((one) => parse(one, label))
        : throwInvalidValue(label, expected, input)
    },
    format: (value) => JSON.stringify(value),
  }
}

/** A module, given by its path or `file:` URL. The value is an absolute path. */
export const moduleKind: OptionKind<string | URL, string> = {
  placeholder: 'FILE',
  isPath: true,
  parse(input, label) {
    const inputText = input instanceof URL ? input.href : input
    const expected = 'the path or the file: URL of a module'
    if (typeof inputText !== 'string' || inputText.trim() === '' || inputText.includes('\0')) {
      return throwInvalidValue(label, expected, inputText)
    }
    if (!/^(file:|[a-z]+:\/\/)/i.test(inputText)) return absolutePath(inputText)
    try {
      return fileURLToPath(inputText)
    } catch {
      return throwInvalidValue(label, expected, inputText)
    }
  },
  format: (value) => JSON.stringify(value),
}

/** A shell command line, or an array of a program and its arguments. */
export const commandKind: OptionKind<string | readonly string[], string | readonly string[]> = {
  placeholder: 'COMMAND',
  parse(input, label) {
    const isValid = (word: unknown): word is string =>
      typeof word === 'string' && word.trim() !== '' && !word.includes('\0')
    if (isValid(input)) return input
    if (Array.isArray(input) && input.length > 0 && input.every(isValid)) return [...input]
    return throwInvalidValue(
      label,
      'a command line, or a list of a program and its arguments',
      input,
    )
  },
  format: (value) => JSON.stringify(value),
}

/** A user or group, by name or ID. Its existence is checked only when it is used. */
export function accountKind(kind: 'user' | 'group'): OptionKind<string | number, string | number> {
  return {
    placeholder: kind.toUpperCase(),
    parse(input, label) {
      const id = typeof input === 'string' && /^\d+$/.test(input) ? Number(input) : input
      if (isIntegerInRange(id, 0, MAX_ACCOUNT_ID)) return id
      // Allow the names that useradd accepts, plus the domains and dots of directory services.
      if (typeof id === 'string' && /^\w[\w.@\\-]*\$?$/.test(id)) return id
      return throwInvalidValue(label, `the name or ID of a ${kind}`, input)
    },
    format: (value) => JSON.stringify(value),
  }
}

/** A value that can only be set from code, such as a function. */
export function codeOnlyKind<Value>(
  expected: string,
  isValid: (input: unknown) => boolean,
): OptionKind<Value, Value> {
  return {
    placeholder: undefined,
    parse: (input, label) =>
      isValid(input) ? (input as Value) : throwInvalidValue(label, expected, input),
    format: () => expected,
  }
}
