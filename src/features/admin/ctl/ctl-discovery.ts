/** Discovers running servers and selects the target of `preforkd ctl`, `top` and `list`. */

import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { workingDirectory } from '../../../common/directory.js'
import { type PreforkdError, UsageError } from '../../../common/errors.js'
import { processTitlePrefix } from '../../../protocol/kid-settings.js'
import { readOrEmpty } from '../../../system/processes/proc.js'
import { findProject, isOtherProject } from '../project.js'
import type { ServerReport } from '../report/report.js'
import { controlDirectory, controlSocketPath, listSocketPids } from '../socket-path.js'
import { ControlClient, NoServerError, RefusedError, SlowServerError } from './ctl-client.js'
import type { AdminInvocation } from './ctl-usage.js'
import { crashesOnConnect, findCrashProneOwner } from './removed-release.js'

/** A running server that responded with its status. */
export interface FoundServer {
  readonly control: ControlClient
  readonly report: ServerReport
}

/** A running server whose status could not be read. */
export interface UnresponsiveServer {
  readonly pid: number
  readonly error: PreforkdError
}

/** The flags that select a server. */
export type ServerSelector = Pick<AdminInvocation, 'pid' | 'name' | 'control'>

/**
 * Finds the servers that this user may see, optionally filtered by pid or name. `timeoutMs` is how
 * long each may take to respond.
 */
export async function findServers({ pid, name }: ServerSelector = {}, timeoutMs?: number) {
  const requests = controlDirectories().flatMap((directory) =>
    listSocketPids(directory)
      .filter((each) => pid === undefined || `${each}` === pid)
      .filter((each) => name === undefined || mayHaveName(each, name))
      .map((each) =>
        fetchStatus(each, new ControlClient(controlSocketPath(directory, each), timeoutMs)),
      ),
  )
  const answers = await Promise.all(requests)
  const foundServers = answers.flatMap((answer) => (answer && 'report' in answer ? [answer] : []))
  return {
    found: foundServers
      .filter(({ report }) => name === undefined || report.name === name)
      .sort((a, b) => a.report.startedAt - b.report.startedAt),
    silent: answers.flatMap((answer) => (answer && 'error' in answer ? [answer] : [])),
  }
}

/** Returns undefined if the server has exited and left a stale socket. */
async function fetchStatus(
  pid: number,
  control: ControlClient,
): Promise<FoundServer | UnresponsiveServer | undefined> {
  if (crashesOnConnect(pid)) return { pid, error: removedReleaseError(pid) }
  try {
    return { control, report: await control.get<ServerReport>('/status') }
  } catch (error) {
    if (error instanceof RefusedError) return { pid, error }
    if (error instanceof SlowServerError) {
      const message = `the server with pid ${pid} is running but not responding: it is blocked, or the machine is overloaded`
      return { pid, error: new SlowServerError(message) }
    }
    return undefined
  }
}

function removedReleaseError(pid: number): RefusedError {
  return new RefusedError(
    `the server with pid ${pid} runs preforkd 0.1.0 from deleted files, and a request would crash it: restart it, or send it USR2`,
  )
}

/**
 * Prefilters by process title. The title may be truncated, and programs that embed preforkd do not
 * set one.
 */
function mayHaveName(pid: number, name: string): boolean {
  const [processTitle = ''] = readOrEmpty(`/proc/${pid}/cmdline`).split('\0', 1)
  const title = Buffer.from(`${processTitlePrefix(name)}: parent`).toString('latin1')
  return !processTitle.startsWith('preforkd') || title.startsWith(processTitle.trimEnd())
}

/** The control socket directories to search. Root sees the servers of all users. */
function controlDirectories(): string[] {
  const ownDirectory = controlDirectory()
  const userRuntimeRoot = '/run/user'
  const otherDirectories =
    process.geteuid?.() === 0 && existsSync(userRuntimeRoot)
      ? readdirSync(userRuntimeRoot).map((uid) => join(userRuntimeRoot, uid, 'preforkd'))
      : []
  return [...(ownDirectory === undefined ? [] : [ownDirectory]), ...otherDirectories]
}

/**
 * Returns all running servers if one supervisor started them from one configuration file. Empty if
 * other servers run too, or if there is only one.
 */
export async function findSupervisedServers(): Promise<readonly FoundServer[]> {
  const { found, silent } = await findServers()
  const activeServers = found.filter(({ report }) => report.phase !== 'leaving')
  const [supervisor, other] = new Set(activeServers.map(({ report }) => supervisorPid(report.pid)))
  const haveOneSupervisor = activeServers.length > 1 && silent.length === 0 && other === undefined
  return haveOneSupervisor && supervisor !== undefined ? activeServers.map(protectIfForeign) : []
}

/**
 * Guards a server that the user did not select explicitly. If it belongs to a different project
 * than the working directory, its client becomes read-only.
 */
function protectIfForeign(found: FoundServer): FoundServer {
  const directory = workingDirectory()
  const ownProject = directory === undefined ? undefined : findProject(directory)
  const { pid, name, projects = [] } = found.report
  if (ownProject !== undefined && isOtherProject(ownProject, projects)) {
    const server = name === '' ? `the server with pid ${pid}` : `the server ${name}`
    found.control.readOnlyError = new NoServerError(
      `no server for ${ownProject.path} was found: ${server} belongs to ${projects.at(-1)?.path}; to use that one, add --pid ${pid}`,
    )
  }
  return found
}

/** The pid of the multi-server supervisor that started this process, if any. */
function supervisorPid(pid: number): string | undefined {
  const [, supervisor = ''] = /^PPid:\s*(\d+)$/m.exec(readOrEmpty(`/proc/${pid}/status`)) ?? []
  return /^preforkd: \d+ servers/.test(readOrEmpty(`/proc/${supervisor}/cmdline`))
    ? supervisor
    : undefined
}

/**
 * Selects the target server by socket, pid or name, or else this user's only server. A parent that
 * has handed over to a new one is ignored unless its pid is given. An unresponsive server counts,
 * because it may be the intended one.
 * @throws NoServerError, RefusedError, UsageError
 */
export async function chooseServer(
  selector: ServerSelector,
  timeoutMs?: number,
): Promise<ControlClient> {
  const { pid, name, control } = selector
  if (control !== undefined) {
    const owner = findCrashProneOwner(control)
    if (owner !== undefined) throw removedReleaseError(owner)
    return new ControlClient(control)
  }
  const { found, silent } = await findServers(selector, timeoutMs)
  const activeServers = found.filter(({ report }) => report.phase !== 'leaving')
  const candidates = pid === undefined && activeServers.length > 0 ? activeServers : found
  const [target] = candidates
  const [unresponsive] = silent
  if (candidates.length + silent.length > 1) {
    const names = [
      ...candidates.map(({ report }) => `${report.pid} (${report.name || report.url})`),
      ...silent.map((each) => `${each.pid} (not responding)`),
    ]
    throw new UsageError(
      `several servers are running; choose one with --pid or --name: ${names.join(', ')}`,
    )
  }
  if (unresponsive !== undefined) throw unresponsive.error
  const isNamed = pid !== undefined || name !== undefined
  if (target !== undefined) return (isNamed ? target : protectIfForeign(target)).control
  const criteria = [pid && ` with pid ${pid}`, name && ` with the name ${name}`].filter(Boolean)
  throw new NoServerError(
    `no server${criteria.join(' and')} was found: if it uses a custom control socket, pass that with --control`,
  )
}
