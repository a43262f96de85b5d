/** Interprets the command line where its meaning depends on what is running or installed. */

import { UsageError } from '../common/errors.js'
import { isUpgrade } from '../features/operations/service/system/handover-variable.js'
import { isAppEntry } from './commands.js'
import { findConfigurationFile } from './configuration-file.js'
import type { FoundServer } from './ctl/discovery.js'
import { expandCommand } from './node-command.js'
import { normalizeArgs } from './normalize-args.js'
import { describeDifferenceFromPm2, findMisplacedFlags } from './pm2-commands.js'
import type { CommandRecord } from './state/command-record.js'
import { TypedCommand } from './typed-command.js'

const daemonFlagNames = ['-d', '--daemon']

interface ResolvedArgs {
  readonly args: string[]
  /** Set if the app in `args` comes from a command such as `npm start`. */
  readonly typedCommand?: TypedCommand | undefined
  /** Replaces the typed arguments for a daemon or an upgrade, which run them again. */
  readonly argv?: readonly string[]
  /** Set if `start NAME` means the last command of a stopped server. */
  readonly lastCommand?: CommandRecord
}

/**
 * Returns the arguments in canonical form. Adds the variables that a command such as `npm start`
 * sets to `process.env`.
 * @throws UsageError
 */
export async function resolveArgs(argv: readonly string[], cwd: string): Promise<ResolvedArgs> {
  // The new parent of an upgrade repeats the command line of a server.
  const start =
    argv[0] === 'start' && !isUpgrade(process.env)
      ? await resolveStartCommand(argv.slice(1), cwd)
      : undefined
  if (start !== undefined) return start
  const callerEnv = { ...process.env }
  let typedCommand: TypedCommand | undefined
  const args = normalizeArgs(argv, cwd, (words, precedingArgs) => {
    const app = expandTypedCommand(words, cwd)
    Object.assign(process.env, app?.env)
    typedCommand = app && new TypedCommand(precedingArgs, words, cwd, app, callerEnv)
    return app
  })
  const note = args[0] === 'ctl' ? describeDifferenceFromPm2(argv[0]) : undefined
  if (note !== undefined) process.stderr.write(`preforkd: ${note}\n`)
  return { args, typedCommand }
}

/** Like `expandCommand`, but explains pm2's `start npm --name api -- start`. */
function expandTypedCommand(words: readonly string[], cwd: string) {
  try {
    return expandCommand(words, cwd)
  } catch (error) {
    const [runner, ...args] = words
    const hasOwnFlags = args.includes('--') && findMisplacedFlags(args).length > 0
    if (!(error instanceof UsageError) || !hasOwnFlags) throw error
    const flags = args.slice(0, args.indexOf('--'))
    const line = [...flags, runner, ...args.slice(flags.length + 1)].join(' ')
    throw new UsageError(`flags for preforkd go before the command: type preforkd --daemon ${line}`)
  }
}

/**
 * Turns `start NAME` into `ctl start`, if a running list is meant, or into the start of a stopped
 * server. An app of that name wins, unless this project's list has such a server and it is not
 * running, or a daemon or a systemd unit has run a server of that name here.
 */
async function resolveStartCommand(
  args: readonly string[],
  cwd: string,
): Promise<ResolvedArgs | undefined> {
  const request = parseStartRequest(args)
  if (request === undefined) return undefined
  const { name, isFlag, ctlFlags } = request
  const { findServers, findSupervisors, belongsToCurrentUser, isOwnProcess } = await import(
    './ctl/discovery.js'
  )
  const { isOtherProjectsList, isInWorkingDirectory } = await import('./ctl/targets.js')
  const isFile = !isFlag && isAppEntry(name, cwd)
  const lists = (await findSupervisors()).filter((list) => !isReplica(list))
  const isMeant = lists.some((list) => {
    // Another user's list must not keep root from starting a server of its own.
    if (list.report.isStopping || ((isFile || isFlag) && !belongsToCurrentUser(list))) return false
    const member = list.report.servers.find((each) => each.name === name)
    const isStopped = member !== undefined && member.pid === undefined
    if (isFile) return isStopped && !isOtherProjectsList(list)
    // `start --name NAME` also names a new server, which the configuration file here may define.
    if (isFlag) return isInWorkingDirectory(list) || (isStopped && !findConfigurationFile(cwd))
    // The name may be new in the list's file.
    return member !== undefined || (isInWorkingDirectory(list) && !/[./\s]/.test(name))
  })
  const { findLocalServer, findStoppedServer, startCommandOf, warnAboutPossibleUnit } =
    await import('./stopped-server.js')
  const localServer = findLocalServer(name, cwd)
  // A server is often named after its file, as `worker` is after worker.js.
  const isBareName = !isFlag && (localServer !== undefined || (!isFile && !name.includes('/')))
  const found = isMeant || isFile || isBareName ? await findServers({ name }) : undefined
  const servers = found?.responsiveServers.filter((each) => !isReplica(each)) ?? []
  const isJob = isFile && (await hasScheduledJob(servers.filter(belongsToCurrentUser), cwd))
  // A server that does not respond must not get a second copy.
  const isRunning = servers.length > 0 || found?.unresponsiveServers.some(isOwnProcess)
  const throughCtl: ResolvedArgs = { args: ['ctl', 'start', '--name', name, ...ctlFlags] }
  if (isMeant || isJob || (isBareName && isRunning)) {
    const { assertNoNameConflict } = await import('./name-conflict.js')
    await assertNoNameConflict(name, cwd, { servers, lists, localServer })
    return throughCtl
  }
  warnAboutPossibleUnit(name)
  if (!isBareName) return undefined
  const stopped = localServer ? startCommandOf(localServer) : await findStoppedServer(name, cwd)
  if (typeof stopped === 'object') return { args: [], lastCommand: stopped }
  if (stopped === undefined) return undefined
  // A name with a dot that is new in the file of the running list.
  if (
    stopped === 'listed' &&
    lists.some((list) => !list.report.isStopping && isInWorkingDirectory(list))
  )
    return throughCtl
  const daemonFlags = args.filter((arg) => daemonFlagNames.includes(arg))
  // A list takes the name itself, and starts only that server.
  const argv = stopped === 'single' ? daemonFlags : ['start', ...daemonFlags, name]
  return { args: normalizeArgs(argv, cwd), argv }
}

/** As a container's command, `start NAME` starts a server there, whatever other containers run. */
function isReplica(found: { readonly isInOtherNamespace: boolean }): boolean {
  return found.isInOtherNamespace && process.pid === 1
}

/** Whether one of `servers` is a scheduled job, and not in another project. */
async function hasScheduledJob(servers: readonly FoundServer[], cwd: string): Promise<boolean> {
  const [{ findProject }, { isOtherProject }] = await Promise.all([
    import('../features/admin/project.js'),
    import('./project-match.js'),
  ])
  const project = findProject(cwd)
  return servers.some(
    ({ report: { schedule, projects } }) =>
      schedule && !(project && isOtherProject(project, projects)),
  )
}

/** Returns undefined unless the arguments are a name alone, or with flags that suit `ctl start`. */
function parseStartRequest(args: readonly string[]) {
  // A list's server runs wherever its supervisor does, so --daemon changes nothing.
  const words = args.filter((arg) => ![...daemonFlagNames, '--json'].includes(arg))
  const [first = '', ...rest] = words.flatMap(
    (arg) => /^(--name)=(.*)$/s.exec(arg)?.slice(1) ?? arg,
  )
  const isFlag = first === '--name'
  const [name, extraArg] = isFlag ? rest : [first, ...rest]
  if (!name || name.startsWith('-') || extraArg !== undefined) return undefined
  return { name, isFlag, ctlFlags: args.filter((arg) => arg === '--json') }
}
