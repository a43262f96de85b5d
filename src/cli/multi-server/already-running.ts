/**
 * Finds the servers of a configuration file that this user is running already. Those of other
 * users and other containers must not keep them from starting.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { isSameFile } from '../../common/directory.js'
import { isStartedByPreforkd } from '../../features/operations/service/supervised.js'
import { SlowServerError } from '../ctl/client.js'
import {
  assertNoSilentNamesake,
  type FoundServer,
  type FoundSupervisor,
  findServers,
  findSupervisors,
  isActive,
  isOwnProcess,
  type SearchResult,
  supervisorPid,
} from '../ctl/discovery.js'
import { phaseByState } from '../ctl/member-states.js'
import { wasStartedFromFile, withoutOutsiders } from '../ctl/outsiders.js'
import { statusTimeoutMs } from '../repeated-start.js'
import type { ServerFlags } from '../server-flags.js'
import { waitForProcessExit } from '../system/process-exit.js'

interface ListIdentity {
  readonly file: string
  readonly serverNames: readonly string[]
}

/** How often to check that a stopping server still responds. */
const stopCheckIntervalMs = 5_000
const reapPollIntervalMs = 100

/**
 * Returns those of `names` that a new supervisor should start, and tells the user about the others.
 */
export async function withoutRunningServers(
  list: ListIdentity,
  names: readonly string[],
): Promise<readonly string[]> {
  const { file } = list
  const runningList = (await findSameLists(list)).find(({ report }) => !report.isStopping)
  if (runningList !== undefined) {
    const members = await withoutOutsiders(runningList, (await findServers()).responsiveServers)
    const states = members.map(({ name, state }) =>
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

/** A list must share a name too, because a file may derive its names from the environment. */
async function findSameLists({ file, serverNames }: ListIdentity): Promise<FoundSupervisor[]> {
  return (await findSupervisors())
    .filter(isOwnProcess)
    .filter(
      ({ report }) =>
        isSameFile(report.file, file) &&
        report.servers.some(({ name }) => serverNames.includes(name)),
    )
}

/** Waits until none of `names` is stopping, because it would still hold its port or its pid file. */
export async function waitForStoppingServers(
  list: ListIdentity,
  names: readonly string[],
): Promise<void> {
  // A supervisor also knows a server that has not got its signal yet, or has no socket.
  const stoppingMembers = (await findSameLists(list)).flatMap(({ report }) =>
    report.isStopping ? report.servers : [],
  )
  const waits = names.map(async (name) => {
    const pid =
      stoppingMembers.find((each) => each.name === name)?.pid ??
      (await findStoppingPid(list.file, name))
    if (pid === undefined) return
    process.stderr.write(`preforkd: waiting for ${name} (pid ${pid}), which is stopping\n`)
    while (!(await waitForProcessExit(pid, stopCheckIntervalMs)))
      assertNoSilentNamesake(await findServers({ pid: `${pid}` }))
    // Until its supervisor has reaped it, that still reports it as running.
    const hasMember = ({ report }: FoundSupervisor): boolean =>
      report.servers.some((each) => each.pid === pid)
    while ((await findSameLists(list)).some(hasMember)) await sleep(reapPollIntervalMs)
  })
  await Promise.all(waits)
}

async function findStoppingPid(file: string, name: string): Promise<number | undefined> {
  const namesakes = await findServers({ name }, statusTimeoutMs)
  const { running, stopping } = await findCopies(file, namesakes)
  // Beside a running copy, the stopping one is the old parent of an upgrade.
  return running.length === 0 ? stopping[0]?.report.pid : undefined
}

/**
 * The servers with these names that were started from `file`, by `--only` or by a list.
 * @throws SlowServerError if that is unknown
 */
async function findRunningServers(file: string, names: readonly string[]): Promise<FoundServer[]> {
  const searches = names.map(async (name) => {
    const namesakes = await findServers({ name })
    const { running } = await findCopies(file, namesakes)
    if (running.length === 0) assertNoSilentNamesake(namesakes)
    return running
  })
  return (await Promise.all(searches)).flat()
}

/** Whether a supervisor that starts this server might start a second copy. */
export async function mayBeRunning(file: string, name: string): Promise<boolean> {
  try {
    return (await findRunningServers(file, [name])).length > 0
  } catch (error) {
    if (error instanceof SlowServerError) return true
    throw error
  }
}

async function findCopies(
  file: string,
  { responsiveServers }: SearchResult,
): Promise<Record<'running' | 'stopping', FoundServer[]>> {
  const running: FoundServer[] = []
  const stopping: FoundServer[] = []
  for (const server of responsiveServers.filter(isOwnProcess)) {
    if (!(await wasStartedFromFile(server, file))) continue
    // Any error but a timeout means that it has just closed its socket.
    const isStopping =
      !isActive(server) ||
      (await server.controlClient
        .isStopping()
        .catch((error: unknown) => !(error instanceof SlowServerError)))
    if (isStopping) stopping.push(server)
    else running.push(server)
  }
  return { running, stopping }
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
