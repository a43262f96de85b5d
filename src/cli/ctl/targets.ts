/** Selects the servers that a command such as `reload` applies to: one, or all of a list. */

import { dirname } from 'node:path'
import { isSameFile, workingDirectory } from '../../common/directory.js'
import { type PreforkdError, UsageError } from '../../common/errors.js'
import type { MemberReport } from '../../features/admin/list-report.js'
import { findProject } from '../../features/admin/project.js'
import { readProcessStat } from '../../system/processes/stat.js'
import { isOtherProject } from '../project-match.js'
import { type ControlClient, NoServerError } from './client.js'
import {
  type FoundList,
  type FoundServer,
  findLists,
  findServers,
  haveSameOwner,
  isOwn,
  ownerSuffix,
  preferSession,
  protectIfForeign,
  type SearchResult,
  type ServerSelector,
  selectServer,
  supervisorPid,
} from './discovery.js'
import { isAboutToRun } from './member-states.js'

/** One server that a command applies to. */
export interface Target {
  readonly name: string
  /** Undefined if the server is not running, does not respond, or has no socket that is found. */
  readonly control?: ControlClient | undefined
  /** Set if it is running but does not respond. */
  readonly error?: PreforkdError | undefined
  /** What its supervisor reports; undefined without a supervisor that has a socket. */
  readonly member?: MemberReport | undefined
}

export interface Targets {
  readonly servers: readonly Target[]
  /** Their supervisor. */
  readonly list?: FoundList | undefined
  /** What the user has selected: one server, a list by its supervisor's pid, or nothing. */
  readonly selected: 'server' | 'list' | 'nothing'
}

/** @throws NoServerError, RefusedError, UsageError */
export async function chooseTargets(selector: ServerSelector, command: string): Promise<Targets> {
  const { pid, name } = selector
  const servers = await findServers(selector)
  if (pid === undefined && name === undefined) return chooseByDefault(servers, command)
  const matches = [...servers.found, ...servers.silent]
  if (!matches.some(isOwn)) {
    const lists = await findLists(pid === undefined ? undefined : Number(pid))
    const list =
      name === undefined
        ? chooseList(lists, `the pid ${pid}`)
        : chooseOwner(lists, name, command === 'start')
    if (list !== undefined && (matches.length === 0 || isOwn(list))) {
      if (name === undefined)
        return { servers: listTargets(list, await findServers()), list, selected: 'list' }
      const member = list.report.servers.find((each) => each.name === name)
      return { servers: [{ name, member }], list, selected: 'server' }
    }
    if (list !== undefined && !matches.some((each) => haveSameOwner(each, list))) {
      throw new UsageError(
        `servers of several users match, and one belongs to ${describeList(list)}: run the command as the user that you mean`,
      )
    }
  }
  const server = selectServer(servers, selector)
  const { control, report } = server
  const lists = await findLists(readProcessStat(report.pid)?.parent)
  const list = lists.find((each) => memberOf(each, server) !== undefined)
  const member = list && memberOf(list, server)
  return { servers: [{ name: report.name, control, member }], list, selected: 'server' }
}

/**
 * What the name `all` selects: each list of this user, and this user's other servers. Undefined if
 * a server has that name. @throws NoServerError
 */
export async function chooseAllTargets(): Promise<Targets[] | undefined> {
  const [servers, allLists] = await Promise.all([findServers(), findLists()])
  const members = allLists.flatMap(({ report }) => report.servers)
  const reports = servers.found.map(({ report }) => report)
  if ([...reports, ...members].some(({ name }) => name === 'all')) return undefined
  const lists = allLists.filter(isOwn)
  const isSingle = (pid: number) =>
    !lists.some(({ report }) => report.servers.some((member) => member.pid === pid))
  const singles: Target[] = [
    ...servers.found
      .filter((each) => isOwn(each) && each.report.phase !== 'leaving' && isSingle(each.report.pid))
      .map(({ report, control }) => ({ name: report.name || `pid ${report.pid}`, control })),
    ...servers.silent
      .filter((each) => isOwn(each) && isSingle(each.pid))
      .map(({ pid, error }) => ({ name: `pid ${pid}`, error })),
  ]
  const groups = lists.map(
    (list): Targets => ({ servers: listTargets(list, servers), list, selected: 'list' }),
  )
  if (singles.length > 0) groups.push({ servers: singles, selected: 'server' })
  if (groups.length === 0) throw new NoServerError('no servers are running for this user')
  return groups
}

/**
 * The list that has a server of this name. With `mayBeNew`, the list in the working directory will
 * do, because the name may have been added to its file.
 */
function chooseOwner(lists: readonly FoundList[], name: string, mayBeNew: boolean) {
  const owners = lists.filter(({ report }) => report.servers.some((each) => each.name === name))
  const localOwners = (owners.length === 0 && mayBeNew ? lists : owners).filter(
    isInWorkingDirectory,
  )
  // A list can claim any directory, so that decides only among the lists of one user.
  const isLocalMeant = localOwners.some((local) =>
    owners.every((each) => haveSameOwner(each, local)),
  )
  const ownOwners = owners.filter(isOwn)
  if (ownOwners.length > 0 && ownOwners.length < owners.length)
    return chooseOwner(ownOwners, name, mayBeNew)
  return chooseList(isLocalMeant ? localOwners : owners, `a server ${name}`)
}

/** The only one of these lists, which all have `subject`. Root's own come first. */
function chooseList(lists: readonly FoundList[], subject: string): FoundList | undefined {
  const candidates = lists.some(isOwn) ? lists.filter(isOwn) : lists
  if (candidates.length <= 1) return candidates[0]
  const choices = candidates.map(describeList).join(', ')
  throw new UsageError(`several lists have ${subject}; choose one with --pid: ${choices}`)
}

function describeList(list: FoundList): string {
  return `${list.report.pid} (${list.report.file}${ownerSuffix(list)})`
}

/**
 * Without a selection: the only server, or all servers of the only list. If there are more, the
 * list whose file is in the working directory, if the command clearly means it.
 */
async function chooseByDefault(servers: SearchResult, command: string): Promise<Targets> {
  const lists = await findLists()
  const { found, silent } = preferSession(servers)
  const active = found.filter(({ report }) => report.phase !== 'leaving')
  const listOf = (server: FoundServer) => lists.find((list) => memberOf(list, server))
  const groups = new Set(active.map((each) => listOf(each) ?? legacyGroupOf(each) ?? each))
  const isOneGroup = groups.size === 1 && silent.length === 0
  const localLists = lists.filter(isInWorkingDirectory)
  const findCandidates = () => {
    if (isOneGroup) return [listOf(active[0] as FoundServer)]
    if (groups.size + silent.length > 1) {
      return localLists.filter((list) => isClearlyMeant(list, command, { found: active, silent }))
    }
    const isNoneRunning = found.length + silent.length === 0
    return lists.filter(({ report }) => isNoneRunning && report.servers.some(isAboutToRun))
  }
  const [list, otherList] = findCandidates()
  if (list !== undefined && otherList === undefined && !isForeignList(list)) {
    return { servers: listTargets(list, servers), list, selected: 'nothing' }
  }
  const hint = localLists
    .map(({ report }) => `; --pid ${report.pid} selects all servers of ${report.file}`)
    .join('')
  // In pm2, `status` is the list.
  const listHint = command === 'status' ? '; preforkd list shows them all' : ''
  const chosen = isOneGroup
    ? active.map(protectIfForeign)
    : [selectServer(servers, {}, `${hint}${listHint}`)]
  const targets = chosen.map(({ control, report }) => ({ name: report.name, control }))
  return { servers: targets, selected: 'nothing' }
}

/** The supervisors of older releases have no socket. */
function legacyGroupOf({ report, directory }: FoundServer): string | undefined {
  const supervisor = supervisorPid(report.pid)
  return supervisor === undefined ? undefined : `${directory.uid} ${supervisor}`
}

/**
 * Whether a command without a selection applies to the list in the working directory, given all
 * running servers. `stop` never chooses among them, because a wrong guess is an outage.
 */
function isClearlyMeant(list: FoundList, command: string, { found, silent }: SearchResult) {
  // A list can claim any directory, so that decides only among the servers of one user.
  if (![...found, ...silent].every((each) => haveSameOwner(each, list))) return false
  const isOutside = ({ pid }: { readonly pid: number }) =>
    !list.report.servers.some((member) => member.pid === pid)
  const others = found.map(({ report }) => report).filter(isOutside)
  if (command === 'stop') return others.length === 0 && !silent.some(isOutside)
  const hasLocalOther = others.some(({ projects }) =>
    projects?.some(({ path }) => isSameFile(path, '.')),
  )
  return command === 'status' || !hasLocalOther
}

function listTargets(list: FoundList, servers: SearchResult): Target[] {
  const found = servers.found.filter((each) => haveSameOwner(each, list))
  const silent = servers.silent.filter((each) => haveSameOwner(each, list))
  return list.report.servers.map((member) => ({
    name: member.name,
    control: found.find((server) => server.report.pid === member.pid)?.control,
    error: silent.find(({ pid }) => pid === member.pid)?.error,
    member,
  }))
}

function memberOf(list: FoundList, server: FoundServer): MemberReport | undefined {
  if (!haveSameOwner(list, server)) return undefined
  return list.report.servers.find((member) => member.pid === server.report.pid)
}

export function isInWorkingDirectory({ report }: FoundList): boolean {
  return isSameFile(dirname(report.file), '.')
}

/** Whether the list belongs to another project than the working directory. */
export function isForeignList({ report }: FoundList): boolean {
  const directory = workingDirectory()
  const ownProject = directory === undefined ? undefined : findProject(directory)
  const listProject = findProject(dirname(report.file))
  return Boolean(ownProject && listProject && isOtherProject(ownProject, [listProject]))
}
