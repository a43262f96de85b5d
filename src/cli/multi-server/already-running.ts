/**
 * Finds the servers of a configuration file that this user is running already. Those of other
 * users and other containers must not keep them from starting.
 */

import { isSameFile } from '../../common/directory.js'
import { PreforkdError } from '../../common/errors.js'
import { isStartedByPreforkd } from '../../features/operations/service/supervised.js'
import { mayBeStartedFrom } from '../ctl/compat/server-status.js'
import {
  type FoundServer,
  findServers,
  findSupervisors,
  isOwnProcess,
  supervisorPid,
} from '../ctl/discovery.js'
import { phaseByState } from '../ctl/member-states.js'
import type { ServerFlags } from '../server-flags.js'
import type { ListSource } from './server-list.js'

/**
 * Returns those of `names` that a new supervisor should start, and tells the user about the others.
 * A list counts as the same only if it shares a name, because a file may derive its names from the
 * environment.
 */
export async function withoutRunningServers(
  list: Pick<ListSource, 'file' | 'serverNames'>,
  names: readonly string[],
): Promise<readonly string[]> {
  const { file } = list
  const lists = (await findSupervisors()).filter(isOwnProcess).map(({ report }) => report)
  const runningList = lists.find(
    (each) =>
      !each.isStopping &&
      isSameFile(each.file, file) &&
      each.servers.some(({ name }) => list.serverNames.includes(name)),
  )
  if (runningList !== undefined) {
    const states = runningList.servers.map(({ name, state }) =>
      state === 'up' ? name : `${name} (${phaseByState[state]})`,
    )
    printAlreadyRunning(
      `${states.join(', ')} from ${file}; nothing was started: preforkd reload applies changes, and preforkd start NAME starts a stopped server`,
    )
    return []
  }
  const copies = await findRunningServers(file, names)
  const otherNames = names.filter((name) => !copies.some(({ report }) => report.name === name))
  if (copies.length > 0) {
    const outcome =
      otherNames.length === 0 ? 'nothing was started' : `starting only ${otherNames.join(', ')}`
    printAlreadyRunning(`${describeServers(copies)}; ${outcome}`)
  }
  return otherNames
}

/** The servers with these names that were started from `file`, by `--only` or by a list. */
async function findRunningServers(file: string, names: readonly string[]): Promise<FoundServer[]> {
  const searches = await Promise.all(names.map((name) => findServers({ name })))
  const namesakes = searches
    .flatMap(({ responsiveServers }) => responsiveServers.filter(isOwnProcess))
    .filter(({ report }) => report.phase === 'running' || report.phase === 'parked')
  const matches = await Promise.all(namesakes.map((server) => wasStartedFromFile(server, file)))
  return namesakes.filter((_, i) => matches[i])
}

async function wasStartedFromFile(
  { controlClient, report }: FoundServer,
  file: string,
): Promise<boolean> {
  try {
    const { files } = await controlClient.get<{ files: string[] }>('/configuration')
    return files.some((each) => isSameFile(each, file))
  } catch (error) {
    if (!(error instanceof PreforkdError)) throw error
    const isInList = supervisorPid(report.pid) !== undefined
    return isInList && mayBeStartedFrom(report, file)
  }
}

/** Tells the user why nothing, or not everything, is started. */
function printAlreadyRunning(text: string): void {
  process.stderr.write(`preforkd: already running: ${text}\n`)
}

/** `api (pid 7), web (pid 8)` */
function describeServers(servers: readonly FoundServer[]): string {
  return servers.map(({ report }) => `${report.name} (pid ${report.pid})`).join(', ')
}

/**
 * Whether `--only NAME` would start a second copy, which it then reports. A standalone server with
 * clients is left to its port, because the environment may give each copy another one.
 */
export async function isRepeatedStart(
  { only: name, optionTexts }: ServerFlags,
  file: string | undefined,
  env: NodeJS.ProcessEnv,
): Promise<boolean> {
  // Flags such as --name or --listen make it another server.
  if (name === undefined || file === undefined || optionTexts.size > 0 || isStartedByPreforkd(env))
    return false
  const copies = (await findRunningServers(file, [name])).filter(
    ({ report }) => report.url === '' || supervisorPid(report.pid) !== undefined,
  )
  if (copies.length > 0) printAlreadyRunning(`${describeServers(copies)}; nothing was started`)
  return copies.length > 0
}
