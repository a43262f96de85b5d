/** Dispatches the command line to its action. Each action's module is loaded lazily. */

import { workingDirectory } from '../common/directory.js'
import { exitCodes, UsageError } from '../common/errors.js'
import { takeBufferedSignals } from '../features/operations/service/signals.js'
import { isStartedByPreforkd } from '../features/operations/service/supervised.js'
import { originalEnvironment } from './configuration-environment.js'
import { MultipleServersError } from './configuration-file.js'
import { daemonVariable } from './daemon/reports.js'
import { parseFlags, removeDaemonFlag } from './flags.js'
import { catchOutputErrors } from './output-errors.js'
import { describeMisplacedFlags } from './pm2-commands.js'
import { resolveArgs } from './resolve-args.js'
import { runServer } from './run-server.js'
import type { ServerFlags } from './server-flags.js'
import { findStandaloneCommand } from './standalone-commands.js'
import { markAsStartingServer } from './starting-servers.js'

/** Runs the command, and resolves to the exit code. Throws PreforkdError. */
export async function runCommand(typedArgv: readonly string[]): Promise<number> {
  // Capture the initial directory and environment, so that a reload reads the same files even if
  // they change.
  const cwd = workingDirectory()
  if (cwd === undefined) {
    throw new UsageError('the working directory no longer exists; change to one that does')
  }
  const callerEnv = { ...process.env }
  const standalone = findStandaloneCommand(typedArgv, cwd)
  if (standalone !== undefined) {
    prepareCommand()
    return standalone()
  }
  // This may set variables, as the script of `npm start` does.
  const { args, typedCommand, argv = typedArgv, lastCommand } = await resolveArgs(typedArgv, cwd)
  if (lastCommand !== undefined) {
    prepareCommand()
    return (await import('./stopped-server.js')).rerunCommandAsDaemon(lastCommand, callerEnv)
  }
  // The new parent of an upgrade gets these.
  if (argv !== typedArgv) process.argv.splice(2, Infinity, ...argv)
  // `start NAME` may have loaded the configuration file already.
  const env = originalEnvironment()
  if (args.length === 1 && (args[0] === '--help' || args[0] === '-h')) {
    const { shortHelp } = await import('./help.js')
    process.stdout.write(shortHelp())
    return exitCodes.stopped
  }
  if (args[0] === 'completion') {
    const { completionScript } = await import('./completion.js')
    process.stdout.write(completionScript(args[1] ?? ''))
    return exitCodes.stopped
  }
  const flags = parseFlags(args)
  if (flags.action !== 'serve') prepareCommand()
  if (flags.action === 'print') {
    process.stdout.write(flags.text)
    return exitCodes.stopped
  }
  if (flags.action === 'run') {
    if (flags.warning !== undefined) process.stderr.write(`preforkd: ${flags.warning}\n`)
    return flags.run()
  }
  if (!isStartedByPreforkd(env) && env[daemonVariable] === undefined)
    warnAboutMisplacedFlags(flags, argv)
  // A daemon that still sees the flag, because it was typed twice, must not start another.
  if (flags.action === 'serve' && flags.isDaemon && env[daemonVariable] === undefined) {
    prepareCommand()
    const { launchDaemon } = await import('./daemon/launch.js')
    return launchDaemon({ argv: removeDaemonFlag(argv), env: callerEnv, cwd })
  }
  if (flags.action === 'serve') markAsStartingServer()
  const start = { argv: args, env, cwd, typedCommand }
  try {
    return await runServer(flags, start)
  } catch (error) {
    if (!(error instanceof MultipleServersError)) throw error
    const { runMultipleServers } = await import('./run-multi-server.js')
    return runMultipleServers(error, flags, start)
  }
}

/** Call it as soon as it is known that this process will not become a server. */
function prepareCommand(): void {
  // Only a server handles the signals that were buffered during startup.
  takeBufferedSignals()
  catchOutputErrors()
}

function warnAboutMisplacedFlags({ optionTexts }: ServerFlags, argv: readonly string[]): void {
  // Those of a package's script, or of --app-args, are meant for the app.
  const appArgs = [optionTexts.get('appArgs') ?? []].flat()
  const typedArgs = argv.includes('--app-args') ? [] : appArgs.filter((arg) => argv.includes(arg))
  const warning = describeMisplacedFlags(String(optionTexts.get('app')), typedArgs)
  if (warning !== undefined) process.stderr.write(`preforkd: ${warning}\n`)
}
