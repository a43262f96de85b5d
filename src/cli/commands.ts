/** The table of commands. Dispatch, completion and suggestions are derived from it. */

import { createRequire } from 'node:module'
import { join } from 'node:path'
import { findClosestWord } from '../options/did-you-mean.js'
import { subcommands } from './subcommands.js'

/** The commands that standalone-commands.ts runs. */
export type StandaloneName = 'logs' | 'startup'

/** A first word of the command line. */
type CliCommand = {
  readonly name: string
  /**
   * When an app of this name runs instead, as it did before the command existed. By default the
   * command wins, and `./status` means the file.
   */
  readonly yieldsToApp?: 'always' | 'withoutArgs'
} & (
  | { readonly kind: 'subcommand' }
  | { readonly kind: 'alias'; readonly expandsTo: readonly string[] }
  /** It parses its own arguments, because commander would claim the word wherever it stands. */
  | { readonly kind: 'standalone'; readonly name: StandaloneName }
  | { readonly kind: 'start' | 'help' | 'completion' }
)

/** A word that is neither here nor an app may be a command of pm2: see pm2-commands.ts. */
const commands: readonly CliCommand[] = [
  ...subcommands.flatMap(({ names }) =>
    names.map((name) => ({ name, kind: 'subcommand' as const })),
  ),
  { name: 'completion', kind: 'completion' },
  { name: 'help', kind: 'help' },
  { name: 'start', kind: 'start', yieldsToApp: 'withoutArgs' },
  { name: 'status', kind: 'alias', expandsTo: ['ctl', 'status'] },
  { name: 'stop', kind: 'alias', expandsTo: ['ctl', 'stop'] },
  { name: 'reload', kind: 'alias', expandsTo: ['ctl', 'reload'] },
  { name: 'restart', kind: 'alias', expandsTo: ['ctl', 'restart'] },
  { name: 'ls', kind: 'alias', expandsTo: ['list'] },
  { name: 'ps', kind: 'alias', expandsTo: ['list'] },
  { name: 'monit', kind: 'alias', expandsTo: ['top'] },
  { name: 'version', kind: 'alias', expandsTo: ['--version'] },
  { name: 'rollback', kind: 'alias', expandsTo: ['ctl', 'rollback'], yieldsToApp: 'always' },
  { name: 'promote', kind: 'alias', expandsTo: ['ctl', 'promote'], yieldsToApp: 'always' },
  { name: 'logs', kind: 'standalone', yieldsToApp: 'always' },
  { name: 'startup', kind: 'standalone', yieldsToApp: 'always' },
]

/** The first words that a shell completes. */
export const commandNames: readonly string[] = commands.map(({ name }) => name)

/** Looks up a command, whether or not an app has its name. */
export function findCommandByName(name: string | undefined): CliCommand | undefined {
  return commands.find((command) => command.name === name)
}

/** The command that `argv` begins with; undefined if there is none, or if it yields to an app. */
export function findCommand(argv: readonly string[], cwd: string): CliCommand | undefined {
  const command = findCommandByName(argv[0])
  if (command?.yieldsToApp === undefined) return command
  if (command.yieldsToApp === 'withoutArgs' && argv.length > 1) return command
  return isAppEntry(command.name, cwd) ? undefined : command
}

/**
 * The command of which `word` is a misspelling. `start` and `help` are left out: they are too close
 * to names of apps that only a loader resolves, such as `chart` and `hello`.
 */
export function suggestCommand(word: string): string | undefined {
  const candidates = commandNames.filter((name) => name !== 'start' && name !== 'help')
  return findClosestWord(word, candidates)
}

/** Whether Node.js can resolve `name` as an app. It may omit `.js` or be a directory. */
export function isAppEntry(name: string, cwd: string): boolean {
  try {
    createRequire(join(cwd, '/')).resolve(name.startsWith('/') ? name : `./${name}`)
    return true
  } catch {
    return false
  }
}
