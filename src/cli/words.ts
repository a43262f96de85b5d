/** Puts right what people type first, before the flags are parsed: words of other process managers, and options without a value. */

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

/** Words that pm2 and others have, where preforkd has one meaning for them. */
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
/** Commands of ctl that yield to a program of the same name, which older versions would run. */
const unlessProgram = ['rollback', 'promote']
/** The commands of ctl that people type without it, every day. */
export const everyday = ['status', 'reload', 'stop', ...unlessProgram]
/** The first words that the command knows. */
export const commands = [...subcommands.flatMap(({ names }) => names), 'completion']

/** Whether Node.js finds a program by this name: it may lack `.js`, or be a directory. */
function isProgram(name: string, cwd: string): boolean {
  try {
    createRequire(join(cwd, '/')).resolve(name.startsWith('/') ? name : `./${name}`)
    return true
  } catch {
    return false
  }
}

/**
 * The arguments as preforkd has them. A command is meant even where a file has its name: `./status` is the file. Throws
 * UsageError for a word that is neither a file nor a command, but near to one. `ask` tells what Node.js makes of a flag.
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

/** Whether an option has a value: always, if one is given, or `on` and `off`. A switch may have another one behind `=`. */
type Value = 'needed' | 'optional' | 'switch'

const values = new Map<string, Value>([
  ...textNames.map((name) => [flagName(name), valueOfOption(name)] as const),
  ...commandFlags
    .filter(([flag]) => flag.includes('<'))
    .map(([flag]) => [flag.split(' ')[0] as string, 'needed'] as const),
])

function valueOfOption(name: (typeof textNames)[number]): Value {
  const { placeholder, isList } = rowOf(name).kind
  // What follows --watch may be the program.
  if (placeholder === 'on|off' || (isList && mayStandAlone(name))) return 'switch'
  return mayStandAlone(name) ? 'optional' : 'needed'
}

/** Flags of Node.js and of other process managers that an option of preforkd stands for. */
const sameAs: Readonly<Record<string, string>> = {
  '--inspect': '--inspect-kids',
  '-i': '--kids',
  '--instances': '--kids',
  '--workers': '--kids',
}

/** Other flags of preforkd: they have no value. */
const alone: ReadonlySet<string> = new Set([
  ...commandFlags.filter(([flag]) => !flag.includes('<')).map(([flag]) => flag),
  ...['--help', '-h', '--version', '--'],
])

/** The likeliest slip of all. */
function refuseCountAsKid(word: string, next = ''): void {
  const [, count] = /^--kid(?:=| )(\d+)$/.exec(word === '--kid' ? `--kid ${next}` : word) ?? []
  if (count === undefined) return
  throw new UsageError(
    `--kid takes a command that implements the kid protocol, did you mean --kids ${count}?`,
  )
}

/** The flag as preforkd calls it. The inspector of Node.js has no value but behind `=`. */
function renamed(given: string): string {
  if (given === '--inspect') return '--inspect-kids=on'
  const [name = ''] = given.split('=', 1)
  return `${sameAs[name] ?? name}${given.slice(name.length)}`
}

/**
 * The flags up to the program. An option that is on or off stands alone as on. A value that is missing is named, and no other
 * option is taken for it. Flags of Node.js are for the kids.
 */
function withValues(argv: readonly string[], cwd: string, ask: typeof askNode): string[] {
  const words: string[] = []
  for (let at = 0; at < argv.length; at++) {
    const given = argv[at] as string
    // What follows is a program with its own arguments.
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
      // Only pm2 has this word, for one process on each core.
      words.push(word, word === '--kids' && next === 'max' ? String(usableCores()) : next)
      at++
    }
  }
  return words
}

/** A flag for the kids' Node.js, with its value; as it is if Node.js has none of that name, which the parser will say. */
function forNode(word: string, next: string | undefined, ask: typeof askNode): string[] {
  const kind = ask(word)
  if (kind === undefined) return [word]
  if (kind === 'complete') return [`--node-args=${word}`]
  if (kind === 'joined') throw new UsageError(`${word} requires a value after =: ${word}=VALUE`)
  if (next === undefined || next.startsWith('-')) throw new UsageError(`${word} requires a value`)
  return [`--node-args=${word}`, `--node-args=${next}`]
}
