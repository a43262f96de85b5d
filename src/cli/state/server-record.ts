/**
 * Records where a server logs and how it was started, so that `preforkd logs` and `preforkd start
 * NAME` work after it has exited.
 */

import { dirname } from 'node:path'
import { workingDirectory } from '../../common/directory.js'
import {
  findProjectOrDirectory,
  findServerProjects,
  type Project,
} from '../../features/admin/project.js'
import type { Service } from '../../features/operations/service/service.js'
import { supervisedVariable } from '../../features/operations/service/supervised.js'
import type { Configuration } from '../configuration.js'
import { daemonVariable } from '../daemon/reports.js'
import {
  applyUpdates,
  type CommandRecord,
  parseCommandRecord,
  pickServerVariables,
} from './command-record.js'
import { findLogDestination, type LogDestination } from './log-destination.js'
import {
  appNameForDirectory,
  createStateFileName,
  readRecord,
  readRecords,
  removeRecord,
  writeRecord,
} from './state-directory.js'
import { findOwningUnit, type OwningUnit } from './systemd-unit.js'

/** Later releases read these fields, so they may only be extended. */
export interface ServerRecord {
  /** The `name` option; empty if unset. */
  readonly name: string
  /** Whether this is the process that manages a list of servers. */
  readonly isSupervisor: boolean
  readonly projects: readonly Project[]
  readonly log: LogDestination
  /** What starts a named server again. Older releases do not record it. */
  readonly command?: CommandRecord | undefined
  readonly isDaemon?: boolean
  /** The unit that ran a named server, or its list. */
  readonly systemd?: OwningUnit | undefined
  /** Whether this start has failed, or has not succeeded yet. */
  readonly isAttempt?: boolean
}

/** Names a server's record and default log. The same command gets the same name every time. */
export function createServerStateName({ file, options }: Configuration): string {
  const { name = '', serves } = options
  const directory = workingDirectory() ?? '/'
  const source = file ?? ('path' in serves ? serves.path : directory)
  return createStateFileName(name || appNameForDirectory(directory), [name, source])
}

/** What `createServerStateName` returns in a server of the list in `file`. */
export function createMemberStateName(name: string, file: string): string {
  return createStateFileName(name, [name, file])
}

/** Like `createServerStateName`, for the supervisor of the list in `file`. */
export function createSupervisorStateName(file: string): string {
  return createStateFileName('supervisor', ['', file])
}

/**
 * Call this before the server starts, because the log of a failed start is of interest too. Until
 * the server is ready, the record of the last successful start stays as it is. Returns whether
 * this server gets a record.
 */
export function recordServer(service: Service, env: NodeJS.ProcessEnv, stateName: string): boolean {
  const { options } = service.server
  const { name = '', logFile } = options
  const projects = findServerProjects(options, service.configFiles())
  if (projects.length === 0) projects.push(findProjectOrDirectory(workingDirectory() ?? '/'))
  const command = name === '' ? undefined : currentCommand(name, env)
  const isDaemon = env[daemonVariable] !== undefined
  const mainPid = env[supervisedVariable] === undefined ? process.pid : process.ppid
  const systemd = name === '' || isDaemon ? undefined : findOwningUnit(mainPid)
  const log = findRecordableLog(env, logFile)
  if (log === undefined) return false
  const record: ServerRecord = {
    name,
    isSupervisor: false,
    projects,
    command,
    isDaemon,
    systemd,
    log,
  }
  writeRecord(env, 'attempts', stateName, { ...record, isAttempt: true })
  // First, because the user's next command may follow as soon as readiness is reported.
  service.server.prependOnceListener('ready', () => {
    writeRecord(env, 'servers', stateName, record)
    removeRecord(env, 'attempts', stateName)
  })
  return true
}

/** Saves the variables of an `--update-env` for `start NAME`. */
export function updateServerRecord(
  env: NodeJS.ProcessEnv,
  stateName: string,
  updates: NodeJS.ProcessEnv,
): void {
  const record = readRecord(env, 'servers', stateName)
  const savedCommand = parseCommandRecord(record?.command)
  const command = savedCommand && applyUpdates(savedCommand, updates)
  if (command !== undefined) writeRecord(env, 'servers', stateName, { ...record, command })
}

function currentCommand(name: string, env: NodeJS.ProcessEnv): CommandRecord {
  const typedArgs = process.argv.slice(2)
  // A supervisor has put `--only NAME` first. `start NAME` brings back the supervisor too.
  const isListed = env[supervisedVariable] !== undefined
  const args = isListed ? ['start', ...typedArgs.slice(2), name] : typedArgs
  return { cwd: workingDirectory() ?? '/', args, variables: pickServerVariables(env) }
}

/** Like `recordServer`, for the supervisor of the list in `file`. */
export function recordSupervisor(
  file: string,
  env: NodeJS.ProcessEnv,
  logFile: string | undefined,
): void {
  const log = findRecordableLog(env, logFile)
  if (log === undefined) return
  const projects = [findProjectOrDirectory(dirname(file))]
  const record: ServerRecord = { name: '', isSupervisor: true, projects, log }
  writeRecord(env, 'servers', createSupervisorStateName(file), record)
}

/**
 * Skips a log that cannot be read later, so that a trial run in a terminal does not hide the log of
 * the daemon that crashed before it.
 */
function findRecordableLog(
  env: NodeJS.ProcessEnv,
  logFile: string | undefined,
): LogDestination | undefined {
  // A server that was started without a home directory does not write to one unasked.
  if (!(env.XDG_STATE_HOME || env.HOME || env[daemonVariable])) return undefined
  const log = findLogDestination(process.pid, logFile)
  return log.kind === 'stream' ? undefined : log
}

/** Returns the newest record first. Attempts are included. */
export function readServerRecords(env: NodeJS.ProcessEnv): ServerRecord[] {
  return readRecords(env, 'servers', 'attempts').flatMap((record) =>
    isServerRecord(record)
      ? [{ ...record, command: parseCommandRecord(record.command), systemd: readUnit(record) }]
      : [],
  )
}

/** Older releases record a unit only as the destination of the log. */
function readUnit({ systemd, log }: ServerRecord): OwningUnit | undefined {
  if (typeof systemd?.unit === 'string') return systemd
  return log.kind === 'journal' && log.unit.endsWith('.service') ? log : undefined
}

function isServerRecord(record: object): record is ServerRecord {
  const { name, projects, log } = record as Partial<ServerRecord>
  const location = log?.kind === 'file' ? log.path : log?.kind === 'journal' ? log.unit : undefined
  if (!Array.isArray(projects)) return false
  const texts = [name, location, ...projects.flatMap((each) => [each?.path, each?.realPath])]
  return texts.every((text) => typeof text === 'string')
}
