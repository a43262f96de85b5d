/**
 * `preforkd logs` and `preforkd startup`. Earlier releases run an app with such a name, so these
 * commands yield to one. That keeps them out of commander's root command, which would claim the
 * word wherever it stands. `preforkd ctl logs` always means the command.
 */

import { isAppEntry } from './normalize-args.js'

type RunCommand = (args: readonly string[], cwd: string) => Promise<number>

const commandLoaders = new Map<string, () => Promise<RunCommand>>([
  ['logs', async () => (await import('./logs/command.js')).runLogs],
  ['startup', async () => (await import('./startup/command.js')).runStartup],
])

export const standaloneCommandNames = [...commandLoaders.keys()]

/** If `argv` is one of these commands, returns a function that resolves to its exit code. */
export function findStandaloneCommand(
  argv: readonly string[],
  cwd: string,
): (() => Promise<number>) | undefined {
  const hasPrefix = argv[0] === 'ctl' || argv[0] === 'help'
  const [name = '', ...args] = hasPrefix ? argv.slice(1) : argv
  const load = commandLoaders.get(name)
  if (load === undefined || (!hasPrefix && isAppEntry(name, cwd))) return undefined
  return async () => (await load())(argv[0] === 'help' ? ['--help'] : args, cwd)
}
