/** Records where a server logs, so that `preforkd logs` still finds the log after it has exited. */

import { basename, dirname } from 'node:path'
import { workingDirectory } from '../../common/directory.js'
import {
  findProjectOrDirectory,
  findServerProjects,
  type Project,
} from '../../features/admin/project.js'
import type { Service } from '../../features/service/service.js'
import type { Configuration } from '../configuration.js'
import { daemonVariable } from '../daemon/reports.js'
import { findLogDestination, type LogDestination } from './log-destination.js'
import { createStateName, readRecords, writeRecord } from './state-directory.js'

/** Later releases read these fields, so they may only be extended. */
export interface ServerRecord {
  /** The `name` option; empty if unset. */
  readonly name: string
  /** Whether this is the process that manages a list of servers. */
  readonly isSupervisor: boolean
  readonly projects: readonly Project[]
  readonly log: LogDestination
}

/** Names a server's record and default log. The same command gets the same name every time. */
export function createServerStateName({ file, options }: Configuration): string {
  const { name = '', serves } = options
  const directory = workingDirectory() ?? '/'
  const source = file ?? ('path' in serves ? serves.path : directory)
  return createStateName(name || nameDirectory(directory), [name, source])
}

/** Like `createServerStateName`, for the supervisor of the list in `file`. */
export function createSupervisorStateName(file: string): string {
  return createStateName('supervisor', ['', file])
}

/** The name that people use for the app in a directory: `shop` for /srv/shop/current. */
export function nameDirectory(directory: string): string {
  return basename(basename(directory) === 'current' ? dirname(directory) : directory)
}

/** Call this before the server starts, because the log of a failed start is of interest too. */
export function recordServer(service: Service, env: NodeJS.ProcessEnv, stateName: string): void {
  const { options } = service.server
  const { name = '', logFile } = options
  const projects = findServerProjects(options, service.files())
  if (projects.length === 0) projects.push(findProjectOrDirectory(workingDirectory() ?? '/'))
  writeServerRecord(env, stateName, { name, isSupervisor: false, projects }, logFile)
}

/** Like `recordServer`, for the supervisor of the list in `file`. */
export function recordSupervisor(
  file: string,
  env: NodeJS.ProcessEnv,
  logFile: string | undefined,
): void {
  const fields = { name: '', isSupervisor: true, projects: [findProjectOrDirectory(dirname(file))] }
  writeServerRecord(env, createSupervisorStateName(file), fields, logFile)
}

/**
 * Skips a log that cannot be read later, so that a trial run in a terminal does not hide the log of
 * the daemon that crashed before it.
 */
function writeServerRecord(
  env: NodeJS.ProcessEnv,
  stateName: string,
  fields: Omit<ServerRecord, 'log'>,
  logFile: string | undefined,
): void {
  // A server that was started without a home directory does not write to one unasked.
  if (!(env.XDG_STATE_HOME || env.HOME || env[daemonVariable])) return
  const log = findLogDestination(process.pid, logFile)
  if (log.kind !== 'stream') writeRecord(env, 'servers', stateName, { ...fields, log })
}

/** Returns the newest record first. */
export function readServerRecords(env: NodeJS.ProcessEnv): ServerRecord[] {
  return readRecords(env, 'servers').flatMap((record) => (isServerRecord(record) ? [record] : []))
}

function isServerRecord(record: object): record is ServerRecord {
  const { name, projects, log } = record as Partial<ServerRecord>
  const location = log?.kind === 'file' ? log.path : log?.kind === 'journal' ? log.unit : undefined
  if (!Array.isArray(projects)) return false
  const texts = [name, location, ...projects.flatMap((each) => [each?.path, each?.realPath])]
  return texts.every((text) => typeof text === 'string')
}
