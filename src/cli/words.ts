/**
 * Normalizes the arguments before parsing: maps commands and flags of other process managers, and
 * fills in omitted values.
 */

import { createRequire } from 'node:module'
import { join } from 'node:path'
import { UsageError } from '../errors.js'
import { nearest } from '../options/nearest.js'
import { rowOf, textNames } from '../options/registry.js'
import { usableCores } from '../system/processes/control-groups.js'
import { flagName } from './flag-names.js'
import { commandFlags, mayStandAlone } from './flags.js'
import { askNode } from './node-words.js'
import { subcommands } from './subcommands.js'

/** Commands from pm2 and other tools that have a clear equivalent in preforkd. */
const elsewhere: Readonly<Record<string, readonly string[]>> = {
  status: ['ctl', 'status'],
  stop: ['ctl', 'stop'],
  reload: ['ctl', 'reload'],
  restart: ['ctl', 'reload'],
  ls: ['list'],
  ps: ['list'],
  monit: ['top'],
  version: ['--version'],
}
/**
 * ctl shortcuts that yield to a program with the same name, because older versions would run that
 * program.
 */
const unlessProgram = ['rollback', 'promote']
/** The common ctl commands, which also work without the `ctl` prefix. */
export const everyday = ['status', 'reload', 'stop', ...unlessProgram]
/** All subcommand names. */
export const commands = [...subcommands.flatMap(({ names }) => names), 'completion']

/** Whether Node.js can resolve `name` as a program. It may omit `.js` or be a directory. */
function isProgram(name: string, cwd: string): boolean {
  try {
    createRequire(join(cwd, '/')).resolve(name.startsWith('/') ? name : `./${name}`)
    return true
  } catch {
    return false
  }
}

/**
 * Returns the arguments in canonical form. A command wins over a file with the same name; use
 * `./status` for the file. Throws UsageError for an argument that is not a file and looks like a
 * misspelled command. `probe` classifies Node.js flags.
 */
export function putRight(argv: readonly string[], cwd: string, ask = askNode): string[] {
  const [first = '', ...rest] = argv
  const asFlags = (words: readonly string[]) => withValues(words, cwd, ask)
  if (first === '' || first.startsWith('-')) return asFlags(argv)
  if (first === 'help') {
    const [about = ''] = rest
    const of = subcommands.find(({ words }) => words?.includes(about))
    if (of !== undefined) return [of.names[0] as string, about, '--help']
    if (about === 'completion') return [about]
    return commands.includes(about) ? [about, '--help'] : ['--help', ...rest]
  }
  if (first === 'start' && rest.length > 0) return asFlags(rest)
  const meant = elsewhere[first]
  if (meant !== undefined) return [...meant, ...rest]
  if (commands.includes(first) || isProgram(first, cwd)) return [...argv]
  if (unlessProgram.includes(first)) return ['ctl', ...argv]
  if (first === 'logs') {
    throw new UsageError(
      'there is no command "logs": read the file set by logFile, or follow events with preforkd ctl events',
    )
  }
  const isPath = /[./\\]/.test(first)
  const near = isPath
    ? undefined
    : nearest(first, [...commands, ...Object.keys(elsewhere), ...unlessProgram])
  if (near !== undefined) {
    throw new UsageError(`no such file or command: ${first}, did you mean ${near}?`)
  }
  return [...argv]
}

/**
 * Whether an option's value is required, optional, or `on`/`off`. A switch may take another value
 * after `=`.
 */
type Value = 'needed' | 'optional' | 'switch'

const values = new Map<string, Value>([
  ...textNames.map((name) => [flagName(name), valueOfOption(name)] as const),
  ...commandFlags
    .filter(([flag]) => flag.includes('<'))
    .map(([flag]) => [flag.split(' ')[0] as string, 'needed'] as const),
])

function valueOfOption(name: (typeof textNames)[number]): Value {
  const { placeholder, isList } = rowOf(name).kind
  // The argument after --watch may be the program.
  if (placeholder === 'on|off' || (isList && mayStandAlone(name))) return 'switch'
  return mayStandAlone(name) ? 'optional' : 'needed'
}

/** Flags of Node.js and of other process managers that map to a preforkd option. */
const sameAs: Readonly<Record<string, string>> = {
  '--inspect': '--inspect-kids',
  '-i': '--kids',
  '--instances': '--kids',
  '--workers': '--kids',
}

/** preforkd's flags that take no value. */
const alone: ReadonlySet<string> = new Set([
  ...commandFlags.filter(([flag]) => !flag.includes('<')).map(([flag]) => flag),
  ...['--help', '-h', '--version', '--'],
])

/** Catches the most likely typo: `--kid 4` for `--kids 4`. */
function refuseCountAsKid(word: string, next = ''): void {
  const [, count] = /^--kid(?:=| )(\d+)$/.exec(word === '--kid' ? `--kid ${next}` : word) ?? []
  if (count === undefined) return
  throw new UsageError(
    `--kid takes a command that implements the kid protocol, did you mean --kids ${count}?`,
  )
}

/** Maps an alias to preforkd's flag. Node's --inspect takes a value only after `=`. */
function renamed(given: string): string {
  if (given === '--inspect') return '--inspect-kids=on'
  const [name = ''] = given.split('=', 1)
  return `${sameAs[name] ?? name}${given.slice(name.length)}`
}

/**
 * Normalizes the flags before the program. A bare switch becomes `=on`. A missing value is an
 * error, so that the next option is not taken as the value. Node.js flags are forwarded to the
 * kids.
 */
function withValues(argv: readonly string[], cwd: string, ask: typeof askNode): string[] {
  const words: string[] = []
  for (let at = 0; at < argv.length; at++) {
    const given = argv[at] as string
    // The rest is the program and its own arguments.
    if (!given.startsWith('-')) return [...words, ...argv.slice(at)]
    const word = renamed(given)
    refuseCountAsKid(word, argv[at + 1])
    const value = values.get(word)
    const next = argv[at + 1]
    if (value === undefined) {
      const isOurs = alone.has(word) || values.has(word.split('=', 1)[0] as string)
      const flag = isOurs ? [word] : forNode(word, next, ask)
      words.push(...flag)
      at += flag.length - 1
    } else if (value === 'switch' && !/^(on|off)$/i.test(next ?? '')) words.push(`${word}=on`)
    else if (value === 'optional' && (next === undefined || next.startsWith('-'))) words.push(word)
    else if (next === undefined || values.has(next)) {
      throw new UsageError(`${given} requires a value`)
    } else if (value === 'optional' && isProgram(next, cwd)) words.push(`${word}=on`)
    else {
      // `max` is pm2's word for one process per CPU.
      words.push(word, word === '--kids' && next === 'max' ? String(usableCores()) : next)
      at++
    }
  }
  return words
}

/**
 * Wraps a Node.js flag and its value in --node-args. An unknown flag is returned unchanged for the
 * parser to reject.
 */
function forNode(word: string, next: string | undefined, ask: typeof askNode): string[] {
  const kind = ask(word)
  if (kind === undefined) return [word]
  if (kind === 'complete') return [`--node-args=${word}`]
  if (kind === 'joined') throw new UsageError(`${word} requires a value after =: ${word}=VALUE`)
  if (next === undefined || next.startsWith('-')) throw new UsageError(`${word} requires a value`)
  return [`--node-args=${word}`, `--node-args=${next}`]
}
