/** Runs, checks or prints every server of a configuration file that defines several. */

import {
  exitCodes,
  firstLineOfError,
  PreforkdError,
  throwUsageErrorIf,
  UsageError,
} from '../common/errors.js'
import { containerLogOptions } from '../options/container-defaults.js'
import { flagName, parseOptionText } from '../options/option-text.js'
import { readExplicitOptions } from '../options/parse.js'
import { writeErrorLines } from '../system/processes/journal.js'
import type { MultipleServersError } from './configuration-file.js'
import { prepareDaemonList } from './daemon/detach.js'
import { daemonVariable } from './daemon/reports.js'
import type { StartedServer } from './multi-server/servers.js'
import { type Invocation, runServer } from './run-server.js'
import type { ServerFlags } from './server-flags.js'
import { updateCommandRecord, writeCommandRecord } from './state/command-record.js'
import {
  createMemberStateName,
  recordSupervisor,
  updateServerRecord,
} from './state/server-record.js'

/**
 * Resolves to the exit code.
 * @throws UsageError
 */
export async function runMultipleServers(
  { file, serverNames }: MultipleServersError,
  flags: ServerFlags,
  start: Invocation,
): Promise<number> {
  // `preforkd start api` starts one server of the list, even if there is an api.js.
  const word = serverNames.find(
    (each) => each === flags.optionTexts.get('app') && start.argv.includes(each),
  )
  const onlyServerName = flags.action === 'serve' ? word : undefined
  throwUsageErrorIf(
    onlyServerName !== undefined && start.argv.at(-1) !== onlyServerName,
    `flags go before the name of a server, as in preforkd start --daemon ${onlyServerName}`,
  )
  const flag = [...flags.optionTexts.keys()].find(
    (name) => name !== 'container' && (name !== 'app' || onlyServerName === undefined),
  )
  if (flag !== undefined) {
    const app = onlyServerName === undefined ? flags.optionTexts.get('app') : undefined
    const ownServer =
      app === undefined ? '' : `put --no-config first to run ${app} beside them, or `
    throw new UsageError(
      `${flagName(flag)} applies to one server, but ${file} defines several: ${ownServer}choose one with --only, ${serverNames.join(' or ')}`,
    )
  }
  if (flags.action === 'serve') {
    const { runServers } = await import('./multi-server/servers.js')
    const args = onlyServerName === undefined ? start.argv : start.argv.slice(0, -1)
    const argsForServer = (name: string) => ['--only', name, ...args]
    const isDaemon = start.env[daemonVariable] !== undefined
    const daemon = isDaemon ? prepareDaemonList(file, start.env) : undefined
    const logOptions =
      daemon?.logOptions ?? (isListInContainer(flags, start) ? containerLogOptions : undefined)
    const onStarted = (startedServers: readonly StartedServer[]) => {
      // Not earlier, because a second start must not replace the record of the running list.
      recordSupervisor(file, start.env, logOptions?.logFile)
      daemon?.onStarted(startedServers)
    }
    // `--daemon` saves a command that succeeds, but has returned by the time that a retry does.
    const onLateStart = daemon && (() => writeCommandRecord(start.env, start.cwd, start.argv))
    // A running server rewrites its own record, but a stopped one cannot.
    const onEnvironmentUpdated = (updates: NodeJS.ProcessEnv, names: readonly string[]) => {
      if (!isDaemon) return
      for (const name of names)
        updateServerRecord(start.env, createMemberStateName(name, file), updates)
      updateCommandRecord(start.env, start.cwd, updates)
    }
    return runServers({
      file,
      serverNames,
      argsForServer,
      onlyServerName,
      logOptions,
      onStarted,
      onLateStart,
      onEnvironmentUpdated,
    })
  }
  let exitCode: number = exitCodes.stopped
  for (const name of serverNames) {
    process.stdout.write(`${name}:\n`)
    try {
      // Each server gets its own copy of the environment, because an app's listen addresses are
      // stored in it.
      await runServer({ ...flags, only: name }, { ...start, env: { ...start.env } })
    } catch (error) {
      if (!(error instanceof PreforkdError)) throw error
      writeErrorLines(`preforkd: ${name}: ${firstLineOfError(error)}`)
      exitCode ||= error.exitCode
    }
  }
  return exitCode
}

/** The flag and the variable reach every server, and apply to the supervisor too. */
function isListInContainer({ optionTexts }: ServerFlags, { env }: Invocation): boolean {
  const text = optionTexts.get('container') ?? (env.PREFORKD_CONTAINER?.trim() || 'off')
  const container = parseOptionText('container', text, 'container')
  return readExplicitOptions({ container }).container === 'on'
}
