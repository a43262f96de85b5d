/** Runs the commands that parse their own arguments. */

import { findCommand, findCommandByName, type StandaloneName } from './commands.js'

type RunCommand = (args: readonly string[], cwd: string) => Promise<number>

/** These are not in the table, because `startup` interprets a command line with that table. */
const loaders: Record<StandaloneName, () => Promise<RunCommand>> = {
  logs: async () => (await import('./logs/command.js')).runLogs,
  startup: async () => (await import('./startup/command.js')).runStartup,
}

/**
 * If `argv` is a standalone command, returns a function that resolves to its exit code. After `ctl`
 * or `help`, the word always means the command.
 */
export function findStandaloneCommand(
  argv: readonly string[],
  cwd: string,
): (() => Promise<number>) | undefined {
  const hasPrefix = argv[0] === 'ctl' || argv[0] === 'help'
  const command = hasPrefix ? findCommandByName(argv[1]) : findCommand(argv, cwd)
  if (command?.kind !== 'standalone') return undefined
  const args = argv[0] === 'help' ? ['--help'] : argv.slice(hasPrefix ? 2 : 1)
  return async () => (await loaders[command.name]())(args, cwd)
}
