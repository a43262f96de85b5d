/** Interprets the command line where its meaning depends on what is running or installed. */

import { UsageError } from '../common/errors.js'
import { findConfigurationFile, readServerNames } from './configuration-file.js'
import { expandCommand } from './node-command.js'
import { isProgram, normalizeArgs } from './normalize-args.js'
import { TypedCommand } from './typed-command.js'

export interface ResolvedArgs {
  readonly args: string[]
  /** Set if the program in `args` comes from a command such as `npm start`. */
  readonly command?: TypedCommand | undefined
}

/**
 * Returns the arguments in canonical form. Adds the variables that a command such as `npm start`
 * sets to `process.env`. @throws UsageError
 */
export async function resolveArgs(argv: readonly string[], cwd: string): Promise<ResolvedArgs> {
  // The new parent of an upgrade repeats the command line of a server.
  const isUpgrade = process.env.PREFORKD_BEQUEST !== undefined
  const startArgs =
    argv[0] === 'start' && !isUpgrade ? await resolveStart(argv.slice(1), cwd) : undefined
  if (startArgs !== undefined) return { args: startArgs }
  const callerEnv = { ...process.env }
  let command: TypedCommand | undefined
  const args = normalizeArgs(argv, cwd, (words) => {
    const program = expandCommand(words, cwd)
    Object.assign(process.env, program?.env)
    command = program && new TypedCommand(words, cwd, program, callerEnv)
    return program
  })
  return { args, command }
}

/**
 * Turns `start NAME` into `ctl start`, if a running list is meant. A program of that name wins,
 * unless this project's list has such a server and it is not running.
 */
async function resolveStart(args: readonly string[], cwd: string): Promise<string[] | undefined> {
  const request = parseStartRequest(args)
  if (request === undefined) return undefined
  const { name, isFlag, ctlFlags } = request
  const [{ findLists, isOwn }, { isForeignList, isInWorkingDirectory }] = await Promise.all([
    import('../features/admin/ctl/ctl-discovery.js'),
    import('../features/admin/ctl/ctl-targets.js'),
  ])
  const isFile = !isFlag && isProgram(name, cwd)
  const isMeant = (await findLists()).some((list) => {
    // Another user's list must not keep root from starting a server of its own.
    if (list.report.isStopping || ((isFile || isFlag) && !isOwn(list))) return false
    const member = list.report.servers.find((each) => each.name === name)
    const isStopped = member !== undefined && member.pid === undefined
    if (isFile) return isStopped && !isForeignList(list)
    // `start --name NAME` also names a new server, which the configuration file here may define.
    if (isFlag) return isInWorkingDirectory(list) || (isStopped && !findConfigurationFile(cwd))
    // The name may be new in the list's file.
    return member !== undefined || (isInWorkingDirectory(list) && !/[./\s]/.test(name))
  })
  const isBareName = !isFlag && !isFile && !/[./]/.test(name)
  if (isMeant || (isBareName && (await isRunning(name)))) {
    return ['ctl', 'start', '--name', name, ...ctlFlags]
  }
  if (isBareName) await rejectStoppedServer(name, cwd)
  return undefined
}

async function isRunning(name: string): Promise<boolean> {
  const { findServers } = await import('../features/admin/ctl/ctl-discovery.js')
  return (await findServers({ name })).found.length > 0
}

/** No process is left that could start such a server, so this throws with what to type. */
async function rejectStoppedServer(name: string, cwd: string): Promise<void> {
  const { readServerRecords } = await import('./state/server-record.js')
  const record = readServerRecords(process.env).find((each) => each.name === name)
  if (record === undefined) return
  // A list in this directory can be started with only that server.
  const file = findConfigurationFile(cwd)
  const listedNames: readonly string[] = file ? await readServerNames(file).catch(() => []) : []
  if (listedNames.includes(name)) return
  const { log, projects } = record
  const advice =
    log.kind === 'journal'
      ? `type systemctl ${log.isUserUnit ? '--user ' : ''}start ${log.unit}`
      : `repeat its command in ${projects[0]?.path ?? 'its directory'}, such as preforkd --daemon`
  throw new UsageError(`the server ${name} is stopped, and no running list has it: ${advice}`)
}

/** Returns undefined unless the arguments are a name alone, or with flags that suit `ctl start`. */
function parseStartRequest(args: readonly string[]) {
  // A list's server runs wherever its supervisor does, so --daemon changes nothing.
  const words = args.filter((arg) => !['-d', '--daemon', '--json'].includes(arg))
  const [first = '', ...rest] = words.flatMap(
    (arg) => /^(--name)=(.*)$/s.exec(arg)?.slice(1) ?? arg,
  )
  const isFlag = first === '--name'
  const [name, extraArg] = isFlag ? rest : [first, ...rest]
  if (!name || name.startsWith('-') || extraArg !== undefined) return undefined
  return { name, isFlag, ctlFlags: args.filter((arg) => arg === '--json') }
}
