/** `preforkd start NAME` for a server that has no process left, neither its own nor a list's. */

import { isSameFile, tryStat } from '../common/directory.js'
import { UsageError } from '../common/errors.js'
import { escapeInvisibleCharacters } from '../parent/kids/sanitize.js'
import { findConfigurationFile, readDefinedNames } from './configuration-file.js'
import { launchDaemon } from './daemon/launch.js'
import { daemonVariable } from './daemon/reports.js'
import { printNotice } from './notices.js'
import { type CommandRecord, pickServerVariables } from './state/command-record.js'
import { readServerRecords, type ServerRecord } from './state/server-record.js'
import {
  createStartCommand,
  doesUnitRunServer,
  findOwningUnit,
  isUnitRemoved,
  type OwningUnit,
} from './state/systemd-unit.js'

/** How to start it: by the configuration file in the working directory, or by its last command. */
type StoppedServer = 'single' | 'listed' | CommandRecord

/** The record of the server with this name, if it last ran in `cwd` as a daemon or in a unit. */
export function findLocalServer(name: string, cwd: string): ServerRecord | undefined {
  // This command is then the unit's own. systemd would also kill a daemon as soon as it exits.
  if (findOwningUnit(process.pid) !== undefined) return undefined
  const record = readRecords().find((each) => each.name === name && isLocal(each, cwd))
  return record && (record.isDaemon || findServerUnit(record)) ? record : undefined
}

/** A unit with a wrapper script looks like a CI runner's, so only the user can tell them apart. */
export function warnAboutPossibleUnit(name: string): void {
  const record = readRecords().find((each) => each.name === name)
  if (record?.systemd === undefined || findOwningUnit(process.pid) !== undefined) return
  const { systemd } = record
  if (isUnitRemoved(systemd) || findServerUnit(record) !== undefined) return
  printNotice(
    `the server ${name} last ran in ${systemd.unit}, and now starts outside it; if that is its unit, stop the server and type ${createStartCommand(systemd)}`,
  )
}

function findServerUnit({ systemd, command, projects }: ServerRecord): OwningUnit | undefined {
  const directories = projects.map(({ path }) => path).concat(command?.cwd ?? [])
  return systemd && doesUnitRunServer(systemd, directories) ? systemd : undefined
}

function isLocal({ command, systemd, projects }: ServerRecord, cwd: string): boolean {
  if (command !== undefined && isSameFile(command.cwd, cwd)) return true
  // A unit without WorkingDirectory= names its files by their absolute paths.
  return systemd !== undefined && projects.some(({ path }) => isSameFile(path, cwd))
}

/** Successful starts come first, so a failed one counts only for a server that has never been up. */
function readRecords(): ServerRecord[] {
  // A daemon is the result of a repeated command, and must not repeat it again.
  if (process.env[daemonVariable] !== undefined) return []
  const records = readServerRecords(process.env)
  return [...records.filter((each) => !each.isAttempt), ...records.filter((each) => each.isAttempt)]
}

/**
 * Returns undefined if no server of that name is known.
 * @throws UsageError with what to type
 */
export async function findStoppedServer(
  name: string,
  cwd: string,
): Promise<StoppedServer | undefined> {
  const file = findConfigurationFile(cwd)
  const defined = file === undefined ? undefined : await readDefinedNames(file)
  if (defined?.names.includes(name)) {
    warnAboutOldDirectory(name, cwd)
    return defined.isList ? 'listed' : 'single'
  }
  const allRecords = readRecords()
  const record = allRecords.find((each) => each.name === name)
  if (record !== undefined) return startCommandOf(record)
  if (name !== 'all') return undefined
  const names = new Set(allRecords.flatMap((each) => each.name || []))
  const known = names.size === 0 ? '' : ` (recent: ${[...names].slice(0, 10).join(', ')})`
  throw new UsageError(
    `there is no saved set of servers to start: type preforkd --daemon in the directory of a configuration file, or preforkd start NAME${escapeInvisibleCharacters(known)}`,
  )
}

/**
 * A shell stays in a directory that a deploy has replaced, and still shows its old path. This only
 * warns, because PWD is also stale if a program has spawned this command elsewhere on purpose.
 */
function warnAboutOldDirectory(name: string, cwd: string): void {
  const { PWD = cwd } = process.env
  if (isSameFile(PWD, cwd) || tryStat(PWD) === undefined) return
  if (!readRecords().some((each) => each.name === name && each.command?.cwd === PWD)) return
  printNotice(
    `the server ${name} ran in ${PWD}, but this command is in ${cwd}, and starts it there; if a deploy has replaced the directory, stop the server, type cd ${PWD}, and start it again`,
  )
}

/**
 * The command that starts a server again as a daemon.
 * @throws UsageError with what to type
 */
export function startCommandOf(record: ServerRecord): CommandRecord {
  const { name, projects, command } = record
  const systemd = findServerUnit(record)
  if (systemd !== undefined) {
    throw new UsageError(
      `the server ${name} is stopped, and belongs to systemd: type ${createStartCommand(systemd)}`,
    )
  }
  if (command && tryStat(command.cwd)?.isDirectory()) return command
  const advice = command
    ? `its directory ${command.cwd} is gone, so repeat its command in the new one`
    : `repeat its command in ${projects[0]?.path ?? 'its directory'}, such as preforkd --daemon`
  throw new UsageError(`the server ${name} is stopped, and no running list has it: ${advice}`)
}

/**
 * Runs the command again in the background. Resolves to the exit code.
 * @throws PreforkdError
 */
export function rerunCommandAsDaemon(
  { cwd, args, variables }: CommandRecord,
  callerEnv: NodeJS.ProcessEnv,
): Promise<number> {
  const env = { ...callerEnv }
  // A record of 0.11.0 lacks TZ, even if the server had it.
  for (const name of Object.keys(pickServerVariables(callerEnv)))
    if (name !== 'TZ') delete env[name]
  const { XDG_STATE_HOME: _, ...shownVariables } = variables
  const assignments = Object.entries(shownVariables).map(([name, value]) => `${name}=${value}`)
  const line = [...assignments, 'preforkd --daemon', ...args].join(' ')
  printNotice(
    `repeating "${line}" in ${cwd}; other variables are not saved, and come from this shell`,
  )
  return launchDaemon({ argv: args, env: { ...env, ...variables, PWD: cwd }, cwd })
}
