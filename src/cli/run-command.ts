/** Dispatches the command line to its action. Each action's module is loaded lazily. */

import '../features/options.js'
import { workingDirectory } from '../directory.js'
import { exitCodes, UsageError } from '../errors.js'
import { takeKept } from '../features/service/signals.js'
import { SeveralServers } from './configuration-file.js'
import { parseFlags } from './flags.js'
import { runServer } from './run-server.js'
import { commands, everyday, putRight } from './words.js'

/** Runs the command, and resolves to the exit code. Throws PreforkdError. */
export async function runCommand(argv: readonly string[]): Promise<number> {
  // Capture the initial directory and environment, so that a reload reads the same files even if
  // they change.
  const cwd = workingDirectory()
  if (cwd === undefined) {
    throw new UsageError('the working directory no longer exists; change to one that does')
  }
  const env = { ...process.env }
  const words = putRight(argv, cwd)
  if (words.length === 1 && (words[0] === '--help' || words[0] === '-h')) {
    const { shortHelp } = await import('./help.js')
    process.stdout.write(shortHelp())
    return exitCodes.stopped
  }
  if (words[0] === 'completion') {
    const { completionFor } = await import('./completion.js')
    process.stdout.write(completionFor(words[1] ?? '', [...everyday, ...commands]))
    return exitCodes.stopped
  }
  const flags = parseFlags(words)
  // Only a server handles the signals that were buffered during startup.
  if (flags.action !== 'serve') takeKept()
  if (flags.action === 'print') {
    process.stdout.write(flags.text)
    return exitCodes.stopped
  }
  if (flags.action === 'run') return flags.does()
  const start = { argv: words, env, cwd }
  try {
    return await runServer(flags, start)
  } catch (error) {
    if (!(error instanceof SeveralServers)) throw error
    const { runSeveral } = await import('./run-several.js')
    return runSeveral(error, flags, start)
  }
}
