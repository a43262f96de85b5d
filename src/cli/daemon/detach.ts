/**
 * The daemon's side of `--daemon`: gives it a log file, reports its start to the waiting command,
 * and then sends its stdout and stderr to the log.
 */

import { closeSync } from 'node:fs'
import { join } from 'node:path'
import { exitCodes, firstLineOfError } from '../../common/errors.js'
import { openForAppending } from '../../features/monitoring/logs/log-file.js'
import { redirectOutput } from '../../features/monitoring/logs/system/standard-streams.js'
import type { Service } from '../../features/operations/service/service.js'
import { formatListenAddress } from '../../options/listen-address.js'
import type { Options } from '../../options/registry.js'
import type { StartedServer } from '../multi-server/servers.js'
import { createSupervisorStateName } from '../state/server-record.js'
import { makeLogDirectory } from '../state/state-directory.js'
import {
  type DaemonReport,
  isLaunchingCommandWaiting,
  type ServerFailure,
  sendReport,
} from './reports.js'

/** The size at which the files in the state directory are rotated. */
const defaultMaxLogBytes = 10_000_000

/** @throws UsageError if the state directory cannot be created */
function defaultLogFile(env: NodeJS.ProcessEnv, stateName: string): string {
  return join(makeLogDirectory(env), `${stateName}.log`)
}

/**
 * Moves the logs that would go to a standard stream into the state directory.
 * @throws UsageError if that directory is needed and cannot be created
 */
export function withDaemonLogs(
  options: Options,
  env: NodeJS.ProcessEnv,
  stateName: string,
): Options {
  const { logFile = '-', accessLog, policies } = options
  const result = { ...options }
  if (logFile === '-') {
    result.logFile = defaultLogFile(env, stateName)
    if (policies.rotatesDaemonLog) result.logMaxSize = defaultMaxLogBytes
  }
  if (accessLog === '-') {
    result.accessLog = defaultLogFile(env, `${stateName}.access`)
    if (policies.rotatesDaemonAccessLog) result.accessLogMaxSize = defaultMaxLogBytes
  }
  return Object.freeze(result)
}

/** Call this before the server starts. Its options must come from `withDaemonLogs`. */
export function detachWhenStarted(service: Service): void {
  const { server } = service
  const { name = '', logFile = '' } = server.options
  const detach = (report?: DaemonReport) =>
    detachFromLaunchingCommand(logFile, report, (message) =>
      server.log.warn({ event: 'log.redirect_failed' }, message),
    )
  if (!isLaunchingCommandWaiting()) {
    detach()
    return
  }
  // The other kids would repeat the messages of the first.
  let firstSlowKid: number | undefined
  server.on('slowStart', ({ kid, message }) => {
    firstSlowKid ??= kid
    if (kid === firstSlowKid) sendReport({ type: 'slowStart', name, reason: message })
  })
  server.once('startFailed', ({ reason }) => detach({ type: 'retrying', name, reason }))
  server.once('ready', () => {
    const { address } = server
    const where = address === undefined ? '' : ` on ${formatListenAddress(address)}`
    const summary = `ready${where}, pid ${process.pid}, log ${logFile}`
    detach({ type: 'ready', name, summary, notice: service.startNotice })
  })
}

/**
 * The parts of a `ListRunOptions` that make its supervisor a daemon.
 * @throws UsageError
 */
export function prepareDaemonList(file: string, env: NodeJS.ProcessEnv) {
  const logFile = defaultLogFile(env, createSupervisorStateName(file))
  sendReport({ type: 'listStarting' })
  const onStarted = (servers: readonly StartedServer[]) => {
    const report = { type: 'listStarted', failures: servers.flatMap(toFailure) } as const
    detachFromLaunchingCommand(logFile, report, (message) => console.error(message))
  }
  return { logOptions: { logFile, logMaxSize: defaultMaxLogBytes }, onStarted }
}

function toFailure({ name, state, lastExitCode }: StartedServer): ServerFailure[] {
  // A job may have finished already.
  if (state === 'up' || state === 'ended') return []
  // A server that retries by itself has no exit code yet.
  return [
    { name, exitCode: lastExitCode || exitCodes.kidsCannotStart, isRetried: state !== 'failed' },
  ]
}

/** Sends the last report, and redirects all further output to `logFile`. */
function detachFromLaunchingCommand(
  logFile: string,
  report: DaemonReport | undefined,
  warn: (message: string) => void,
): void {
  if (report !== undefined) sendReport(report)
  try {
    const fd = openForAppending(logFile)
    redirectOutput(fd)
    closeSync(fd)
  } catch (error) {
    warn(`this process's own stdout and stderr do not go to the log: ${firstLineOfError(error)}`)
  }
}
