/** Discovers running servers and selects the target of `preforkd ctl`, `top` and `list`. */

import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { workingDirectory } from '../../../directory.js'
import { type PreforkdError, UsageError } from '../../../errors.js'
import { titleOf } from '../../../protocol/kid-settings.js'
import { readOrEmpty } from '../../../system/processes/proc.js'
import { controlDirectory, controlSocket, pidsIn } from '../places.js'
import { findProject, isOtherProject } from '../project.js'
import type { ServerReport } from '../report/report.js'
import { Control, NoServerError, RefusedError, SlowServerError } from './ctl-client.js'
import type { Steering } from './ctl-usage.js'
import { endsIfAsked, ownerThatEnds } from './lost-release.js'

/** A running server that responded with its status. */
export interface Found {
  readonly control: Control
  readonly report: ServerReport
}

/** A running server whose status could not be read. */
export interface Silent {
  readonly pid: number
  readonly why: PreforkdError
}

/** The flags that select a server. */
export type Which = Pick<Steering, 'pid' | 'name' | 'control'>

/**
 * Finds the servers that this user may see, optionally filtered by pid or name. `timeoutMs` is how
 * long each may take to respond.
 */
export async function findServers({ pid, name }: Which = {}, patience?: number) {
  const asked = directories().flatMap((directory) =>
    pidsIn(directory)
      .filter((each) => pid === undefined || `${each}` === pid)
      .filter((each) => name === undefined || mayHaveName(each, name))
      .map((each) => ask(each, new Control(controlSocket(directory, each), patience))),
  )
  const answers = await Promise.all(asked)
  const found = answers.flatMap((answer) => (answer && 'report' in answer ? [answer] : []))
  return {
    found: found
      .filter(({ report }) => name === undefined || report.name === name)
      .sort((a, b) => a.report.startedAt - b.report.startedAt),
    silent: answers.flatMap((answer) => (answer && 'why' in answer ? [answer] : [])),
  }
}

/** Returns undefined if the server has exited and left a stale socket. */
async function ask(pid: number, control: Control): Promise<Found | Silent | undefined> {
  if (endsIfAsked(pid)) return { pid, why: lostRelease(pid) }
  try {
    return { control, report: await control.get<ServerReport>('/status') }
  } catch (error) {
    if (error instanceof RefusedError) return { pid, why: error }
    if (error instanceof SlowServerError) {
      const why = `the server with pid ${pid} is running but not responding: it is blocked, or the machine is overloaded`
      return { pid, why: new SlowServerError(why) }
    }
    return undefined
  }
}

function lostRelease(pid: number): RefusedError {
  return new RefusedError(
    `the server with pid ${pid} runs preforkd 0.1.0 from deleted files, and a request would crash it: restart it, or send it USR2`,
  )
}

/**
 * Prefilters by process title. The title may be truncated, and programs that embed preforkd do not
 * set one.
 */
function mayHaveName(pid: number, name: string): boolean {
  const [shown = ''] = readOrEmpty(`/proc/${pid}/cmdline`).split('\0', 1)
  const title = Buffer.from(`${titleOf(name)}: parent`).toString('latin1')
  return !shown.startsWith('preforkd') || title.startsWith(shown.trimEnd())
}

/** The control socket directories to search. Root sees the servers of all users. */
function directories(): string[] {
  const own = controlDirectory()
  const users = '/run/user'
  const others =
    process.geteuid?.() === 0 && existsSync(users)
      ? readdirSync(users).map((uid) => join(users, uid, 'preforkd'))
      : []
  return [...(own === undefined ? [] : [own]), ...others]
}

/**
 * Returns all running servers if one supervisor started them from one configuration file. Empty if
 * other servers run too, or if there is only one.
 */
export async function serversOfFile(): Promise<readonly Found[]> {
  const { found, silent } = await findServers()
  const serving = found.filter(({ report }) => report.phase !== 'leaving')
  const [starter, other] = new Set(serving.map(({ report }) => starterOf(report.pid)))
  const isAll = serving.length > 1 && silent.length === 0 && other === undefined
  return isAll && starter !== undefined ? serving.map(protectIfForeign) : []
}

/**
 * Guards a server that the user did not select explicitly. If it belongs to a different project
 * than the working directory, its client becomes read-only.
 */
function protectIfForeign(found: Found): Found {
  const directory = workingDirectory()
  const own = directory === undefined ? undefined : findProject(directory)
  const { pid, name, projects = [] } = found.report
  if (own !== undefined && isOtherProject(own, projects)) {
    const server = name === '' ? `the server with pid ${pid}` : `the server ${name}`
    found.control.refusal = new NoServerError(
      `no server for ${own.path} was found: ${server} belongs to ${projects.at(-1)?.path}; to use that one, add --pid ${pid}`,
    )
  }
  return found
}

/** The pid of the multi-server supervisor that started this process, if any. */
function starterOf(pid: number): string | undefined {
  const [, starter = ''] = /^PPid:\s*(\d+)$/m.exec(readOrEmpty(`/proc/${pid}/status`)) ?? []
  return /^preforkd: \d+ servers/.test(readOrEmpty(`/proc/${starter}/cmdline`))
    ? starter
    : undefined
}

/**
 * Selects the target server by socket, pid or name, or else this user's only server. A parent that
 * has handed over to a new one is ignored unless its pid is given. An unresponsive server counts,
 * because it may be the intended one.
 * @throws NoServerError, RefusedError, UsageError
 */
export async function chooseServer(which: Which, patience?: number): Promise<Control> {
  const { pid, name, control } = which
  if (control !== undefined) {
    const owner = ownerThatEnds(control)
    if (owner !== undefined) throw lostRelease(owner)
    return new Control(control)
  }
  const { found, silent } = await findServers(which, patience)
  const serving = found.filter(({ report }) => report.phase !== 'leaving')
  const meant = pid === undefined && serving.length > 0 ? serving : found
  const [one] = meant
  const [mute] = silent
  if (meant.length + silent.length > 1) {
    const names = [
      ...meant.map(({ report }) => `${report.pid} (${report.name || report.url})`),
      ...silent.map((each) => `${each.pid} (not responding)`),
    ]
    throw new UsageError(
      `several servers are running; choose one with --pid or --name: ${names.join(', ')}`,
    )
  }
  if (mute !== undefined) throw mute.why
  const isNamed = pid !== undefined || name !== undefined
  if (one !== undefined) return (isNamed ? one : protectIfForeign(one)).control
  const whose = [pid && ` with pid ${pid}`, name && ` with the name ${name}`].filter(Boolean)
  throw new NoServerError(
    `no server${whose.join(' and')} was found: if it uses a custom control socket, pass that with --control`,
  )
}
