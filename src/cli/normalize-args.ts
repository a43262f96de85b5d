/**
 * Normalizes the arguments before parsing: maps commands and flags of other process managers, and
 * fills in omitted values.
 */

import { UsageError } from '../common/errors.js'
import { flagName } from '../options/option-text.js'
import { getOptionDefinition, textOptionNames } from '../options/registry.js'
import { probeNodeFlag } from '../system/processes/node-flag-probe.js'
import { isInstalledCommand } from '../system/processes/resolve-app.js'
import { findCommand, findCommandByName, isAppEntry, suggestCommand } from './commands.js'
import { cliOnlyFlags, describeMissingValue, hasOptionalValue } from './flags.js'
import { explainControlArgs, translatePm2Command } from './pm2-commands.js'
import { subcommands } from './subcommands.js'

/** What a command such as `npm start` stands for. */
export interface ExpandedCommand {
  /** Flags for Node.js. */
  readonly nodeFlags: readonly string[]
  /** The program and its arguments. */
  readonly appAndArgs: readonly string[]
}

/** Gets the words from the app on, and the flags before them. Returns undefined to change nothing. */
type ExpandCommand = (
  words: readonly string[],
  precedingArgs: readonly string[],
) => ExpandedCommand | undefined

/**
 * Returns the arguments in canonical form. Throws UsageError for an argument that is not a file and
 * looks like a misspelled command.
 */
export function normalizeArgs(
  argv: readonly string[],
  cwd: string,
  expand: ExpandCommand = () => undefined,
): string[] {
  const [first = '', ...rest] = argv
  const asFlags = (words: readonly string[]) => normalizeFlags(words, cwd, expand)
  if (first === '' || first.startsWith('-')) return asFlags(argv)
  const command = findCommand(argv, cwd)
  if (command?.kind === 'start') return asFlags(rest)
  if (command?.kind === 'help') return toHelpArgs(rest)
  if (command?.kind === 'alias') return expandAlias(command.expandsTo, rest)
  if (command !== undefined) return [...argv]
  if (isAppEntry(first, cwd)) return asFlags(argv)
  const args = isPm2Env(argv, cwd) ? [...argv] : asFlags(argv)
  if (args[0] !== first) return args
  const translation = translatePm2Command(argv)
  if (typeof translation === 'string') throw new UsageError(translation)
  if (translation !== undefined) return translation
  const isPath = /[./\\]/.test(first)
  const suggestion = isPath ? undefined : suggestCommand(first)
  if (suggestion !== undefined) {
    throw new UsageError(`no such file or command: ${first}, did you mean ${suggestion}?`)
  }
  return args
}

/** Translates the arguments of `preforkd help`. */
function toHelpArgs(args: readonly string[]): string[] {
  const [topic = ''] = args
  const subcommand = subcommands.find(({ argumentWords }) => argumentWords?.includes(topic))
  if (subcommand !== undefined) return [subcommand.names[0] as string, topic, '--help']
  const kind = findCommandByName(topic)?.kind
  if (kind === 'completion') return [topic]
  return kind === 'subcommand' ? [topic, '--help'] : ['--help', ...args]
}

function expandAlias(expandsTo: readonly string[], args: readonly string[]): string[] {
  const explanation = explainControlArgs(expandsTo[1], args)
  if (explanation !== undefined) throw new UsageError(explanation)
  return [...expandsTo, ...args]
}

/** pm2's `env ID`, as opposed to env(1), which runs a program. */
function isPm2Env([command, word = '', ...rest]: readonly string[], cwd: string): boolean {
  if (command !== 'env' || rest.length > 0) return false
  return /^[\w-]*$/.test(word) && !isAppEntry(word, cwd) && !isInstalledCommand(word, cwd)
}

/**
 * Whether an option's value is required, optional, or `on`/`off`. A switch may take another value
 * after `=`.
 */
type FlagValueKind = 'needed' | 'optional' | 'switch'

const valueKinds = new Map<string, FlagValueKind>([
  ...textOptionNames.map((name) => [flagName(name), valueKindOf(name)] as const),
  ...cliOnlyFlags
    .filter(([flag]) => flag.includes('<'))
    .map(([flag]) => [flag.split(' ')[0] as string, 'needed'] as const),
])

function valueKindOf(name: (typeof textOptionNames)[number]): FlagValueKind {
  const { placeholder, isList } = getOptionDefinition(name).kind
  // The argument after --watch may be the app.
  if (placeholder === 'on|off' || (isList && hasOptionalValue(name))) return 'switch'
  return hasOptionalValue(name) ? 'optional' : 'needed'
}

/** `auto` may also be the app, or a path to watch. */
function isSwitchValue(flag: string, word: string, cwd: string): boolean {
  if (/^auto$/i.test(word)) return flag !== '--watch' && !isAppEntry(word, cwd)
  return /^(on|off)$/i.test(word)
}

/** Flags of Node.js and of other process managers that map to a preforkd option. */
const flagAliases: Readonly<Record<string, string>> = {
  '--inspect': '--inspect-kids',
  '-n': '--name',
  '-i': '--kids',
  '--instances': '--kids',
  '--workers': '--kids',
}

/** preforkd's flags that take no value. */
const valuelessFlags: ReadonlySet<string> = new Set([
  ...cliOnlyFlags.filter(([flag]) => !flag.includes('<')).map(([flag]) => flag),
  '--daemon',
  '-d',
  '--help',
  '-h',
  '-v',
  '--version',
  '--',
])

/** Catches the most likely typo: `--kid 4` for `--kids 4`. */
function rejectKidTypo(word: string, next = ''): void {
  const [, count] = /^--kid(?:=| )(\d+)$/.exec(word === '--kid' ? `--kid ${next}` : word) ?? []
  if (count === undefined) return
  throw new UsageError(
    `--kid takes a command that implements the kid protocol, did you mean --kids ${count}?`,
  )
}

/** Maps an alias to preforkd's flag. Node's --inspect takes a value only after `=`. */
function resolveFlagAlias(arg: string): string {
  if (arg === '--inspect') return '--inspect-kids=on'
  const [name = ''] = arg.split('=', 1)
  return `${flagAliases[name] ?? name}${arg.slice(name.length)}`
}

/**
 * Normalizes the flags before the app. A bare switch becomes `=on`. A missing value is an
 * error, so that the next option is not taken as the value. Node.js flags are forwarded to the
 * kids.
 */
function normalizeFlags(argv: readonly string[], cwd: string, expand: ExpandCommand): string[] {
  const words: string[] = []
  for (let index = 0; index < argv.length; index++) {
    const arg = argv[index] as string
    // The rest is the app and its own arguments.
    if (!arg.startsWith('-')) {
      const rest = argv.slice(index)
      const command = expand(rest, words)
      if (command === undefined) return [...words, ...rest]
      return [
        ...words,
        ...normalizeFlags([...command.nodeFlags, ...command.appAndArgs], cwd, () => undefined),
      ]
    }
    const word = resolveFlagAlias(arg)
    rejectKidTypo(word, argv[index + 1])
    const value = valueKinds.get(word)
    const next = argv[index + 1]
    if (value === undefined) {
      const isOurs = valuelessFlags.has(word) || valueKinds.has(word.split('=', 1)[0] as string)
      const flag = isOurs ? [word] : toNodeArgs(word, next)
      words.push(...flag)
      index += flag.length - 1
    } else if (value === 'switch' && !isSwitchValue(word, next ?? '', cwd)) words.push(`${word}=on`)
    else if (value === 'optional' && (next === undefined || next.startsWith('-'))) words.push(word)
    else if (next === undefined || valueKinds.has(next)) {
      const name = textOptionNames.find((each) => flagName(each) === word)
      throw new UsageError(
        describeMissingValue(arg, name && getOptionDefinition(name).kind.placeholder),
      )
    } else if (
      value === 'optional' &&
      (isAppEntry(next, cwd) || expand(argv.slice(index + 1), words))
    )
      words.push(`${word}=on`)
    else {
      words.push(word, next)
      index++
    }
  }
  return words
}

/**
 * Wraps a Node.js flag and its value in --node-args. An unknown flag is returned unchanged for the
 * parser to reject.
 */
function toNodeArgs(word: string, next: string | undefined): string[] {
  const kind = probeNodeFlag(word)
  if (kind === undefined) return [word]
  if (kind === 'complete') return [`--node-args=${word}`]
  if (kind === 'joined') throw new UsageError(`${word} requires a value after =: ${word}=VALUE`)
  if (next === undefined || next.startsWith('-')) throw new UsageError(`${word} requires a value`)
  return [`--node-args=${word}`, `--node-args=${next}`]
}
