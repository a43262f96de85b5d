/** `preforkd --handler FILE`: runs the server until it is stopped. Resolves to the exit code. */

import { describeUnfollowedSymlink, workingDirectory } from '../common/directory.js'
import { exitCodes, PreforkdError } from '../common/errors.js'
import type { LogMessage } from '../common/log-events.js'
import { createServiceFromOptions } from '../features/create-preforker.js'
import { logUncaughtHookErrors } from '../features/operations/service/hooks.js'
import type { Service } from '../features/operations/service/service.js'
import {
  connectToSupervisor,
  isStartedByPreforkd,
  supervisedVariable,
} from '../features/operations/service/supervised.js'
import { isUpgrade } from '../features/operations/service/system/handover-variable.js'
import type { OptionName } from '../options/registry.js'
import type { FileTrust } from '../system/processes/file-trust.js'
import { releaseFreeMemory, shrinkHeap } from '../system/processes/own-memory.js'
import { type Configuration, checkEmptyAllowFrom } from './configuration.js'
import { areVariablesStale } from './configuration-environment.js'
import { detachWhenStarted, withDaemonLogs } from './daemon/detach.js'
import { daemonVariable, isLaunchingCommandWaiting, sendReport } from './daemon/reports.js'
import { hidePreloads } from './parent-preloads.js'
import { describeRunningInstance } from './repeated-start.js'
import { rewrittenNames, updateCommandRecord, writeCommandRecord } from './state/command-record.js'
import { createServerStateName, recordServer, updateServerRecord } from './state/server-record.js'
import type { TypedCommand } from './typed-command.js'

/** Ends the command without a failure: the server that was asked for is running. */
class AlreadyRunningError extends PreforkdError {
  readonly exitCode = exitCodes.stopped
}

/**
 * Runs a service (see docs/reference/lifecycle.md). `read` returns the configuration, at startup
 * and on each reload. `previousFile` is the configuration file that was read last.
 */
export async function runService(
  read: (trust: FileTrust, previousFile?: string) => Promise<Configuration>,
  env: NodeJS.ProcessEnv,
  command: TypedCommand | undefined,
): Promise<number> {
  const isDaemon = env[daemonVariable] !== undefined
  let lastConfiguration: Configuration | undefined
  // These keep their first values, because a reload does not move the log.
  const initialEnv = { ...env }
  let stateName = ''
  const readOptions = async (trust: FileTrust) => {
    lastConfiguration = await read(trust, lastConfiguration?.file)
    if (areVariablesStale()) {
      service.server.log.warn(
        { event: 'config.env_stale' },
        `the environment variables that ${lastConfiguration.file} sets keep their old values: the file failed to load in a second process`,
      )
    }
    const { options, start } = lastConfiguration
    const isTypedStart = stateName === '' && !isStartedByPreforkd(env)
    // Servers without a name may differ only in a variable that the app reads, such as its queue.
    if (isTypedStart && start !== undefined && options.name !== undefined) {
      const runningCopy = await describeRunningInstance(options.name, start)
      if (runningCopy !== undefined)
        throw new AlreadyRunningError(`already running: ${runningCopy}`)
    }
    stateName ||= createServerStateName(lastConfiguration)
    return isDaemon ? withDaemonLogs(options, initialEnv, stateName) : options
  }
  const listWarnings = (): LogMessage[] => [
    ...(command?.warnings ?? []).map(
      (message): LogMessage => ({ event: 'config.command_changed', message }),
    ),
    ...describeUnfollowedSymlink().map(
      (message): LogMessage => ({ event: 'release.directory_replaced', message }),
    ),
    ...(lastConfiguration ? checkEmptyAllowFrom(lastConfiguration) : []),
  ]
  const saveVariables = (updates: NodeJS.ProcessEnv): void => {
    if (hasRecord) updateServerRecord(initialEnv, stateName, updates)
    if (isDaemon) updateCommandRecord(initialEnv, workingDirectory() ?? '/', updates)
  }
  const describeLaterStarts = (variableNames: readonly string[]): string[] => {
    const savedNames = rewrittenNames.filter((name) => variableNames.includes(name))
    const commands = [
      ...(hasRecord && service.server.options.name ? ['preforkd start NAME'] : []),
      ...(isDaemon ? ['preforkd startup'] : []),
    ]
    const isSaved = savedNames.length > 0 && commands.length > 0
    return [
      ...(initialEnv[supervisedVariable] ? ['the list uses them when it restarts the server'] : []),
      ...(isSaved ? [`${commands.join(' and ')} will use its ${savedNames.join(', ')}`] : []),
    ]
  }
  const service: Service = await createServiceFromOptions(readOptions, {
    files: () => [lastConfiguration?.file ?? [], lastConfiguration?.envFiles ?? []].flat(),
    envFiles: () => lastConfiguration?.envFiles ?? [],
    warnings: listWarnings,
    start: () => lastConfiguration?.start,
    upgradeEnv: command?.callerEnv,
    rewriteUpgrade: hidePreloads,
    command,
    onEnvironmentUpdated: saveVariables,
    describeLaterStarts,
    originOf: (name) => lastConfiguration?.origins.get(name as OptionName) ?? '',
    env,
  })
  logUncaughtHookErrors(service.server.log)
  for (const { event, message } of listWarnings()) {
    service.server.log.warn({ event }, message)
    if (isDaemon && isLaunchingCommandWaiting()) process.stderr.write(`preforkd: ${message}\n`)
  }
  const { startupMessage } = lastConfiguration ?? {}
  if (startupMessage !== undefined) {
    const { event, message } = startupMessage
    service.server.once('ready', () => service.server.log.info({ event }, message))
  }
  const stopService = () => void service.stop().catch(() => {})
  const reportToSupervisor = connectToSupervisor(process.env, stopService)
  // Kids must not inherit it. An upgrade passes on `env`, which keeps it.
  delete process.env[daemonVariable]
  if (isDaemon) detachWhenStarted(service)
  // These come second, because the supervisor's report ends the wait of `--daemon`.
  let hasBeenReady = false
  service.server.once('ready', () => {
    hasBeenReady = true
    reportToSupervisor('ready')
  })
  service.server.once('startFailed', () => reportToSupervisor('retrying'))
  // This is a full GC, so do it while the first kid starts and no client is served yet.
  service.server.once('spawn', () => setImmediate(shrinkHeap))
  service.server.once('ready', releaseFreeMemory)
  const hasRecord = recordServer(service, env, stateName)
  // The upgrade may have had --update-env.
  if (isUpgrade(initialEnv))
    service.server.once('ready', () => saveVariables(command?.callerEnv ?? initialEnv))
  if (isDaemon && !isStartedByPreforkd(initialEnv)) saveCommandAfterLateStart(service, initialEnv)
  await service.run()
  if (hasBeenReady) return exitCodes.stopped
  // A job may finish before it counts as up.
  if (service.hasFinished) reportToSupervisor('ready')
  else if (isDaemon) sendReport({ type: 'stopped', name: service.server.options.name ?? '' })
  return exitCodes.stopped
}

/** `--daemon` saves a command that succeeds, but has returned by the time that a retry does. */
function saveCommandAfterLateStart({ server }: Service, env: NodeJS.ProcessEnv): void {
  const cwd = workingDirectory() ?? '/'
  server.once('startFailed', () =>
    server.once('ready', () => writeCommandRecord(env, cwd, process.argv.slice(2))),
  )
}
