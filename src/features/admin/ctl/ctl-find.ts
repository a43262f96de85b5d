/** Finds the servers that run, and the one that is meant. For `preforkd ctl`, `top` and `list`. */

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

/** A server that runs. */
export interface Found {
  readonly control: Control
  readonly report: ServerReport
}

/** A server that runs and does not say how it is. */
export interface Silent {
  readonly pid: number
  readonly why: PreforkdError
}

/** Which server is meant. */
export type Which = Pick<Steering, 'pid' | 'name' | 'control'>

/**
 * Finds the servers that this user may see: all, or those with this pid or name. `patience`: how long each may take to answer,
 * in milliseconds.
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

/** Undefined if the server has ended and left its socket. */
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

/** A server shows its name as the title of its process. The end may be cut off, and programs that embed preforkd have no title. */
function mayHaveName(pid: number, name: string): boolean {
  const [shown = ''] = readOrEmpty(`/proc/${pid}/cmdline`).split('\0', 1)
  const title = Buffer.from(`${titleOf(name)}: parent`).toString('latin1')
  return !shown.startsWith('preforkd') || title.startsWith(shown.trimEnd())
}

/** Root sees the servers of all users. */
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
 * The servers of one configuration file, if no others run: one process has started them all. Empty if there are others, or only
 * one.
 */
export async function serversOfFile(): Promise<readonly Found[]> {
  const { found, silent } = await findServers()
  const serving = found.filter(({ report }) => report.phase !== 'leaving')
  const [starter, other] = new Set(serving.map(({ report }) => starterOf(report.pid)))
  const isAll = serving.length > 1 && silent.length === 0 && other === undefined
  return isAll && starter !== undefined ? serving.map(protectIfForeign) : []
}

/**
 * For a server that the user has not named. If it belongs to another project than the working
 * directory does, commands may still look at it, but not change it.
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

/** The process of several servers that has started this one; undefined if there is none. */
function starterOf(pid: number): string | undefined {
  const [, starter = ''] = /^PPid:\s*(\d+)$/m.exec(readOrEmpty(`/proc/${pid}/status`)) ?? []
  return /^preforkd: \d+ servers/.test(readOrEmpty(`/proc/${starter}/cmdline`))
    ? starter
    : undefined
}

/**
 * The server that is meant: by its socket, by its pid or name, or the only one of this user. A parent that has handed over
 * to another one does not count, unless its pid is given. One that is silent counts: it may be the one that is meant.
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
