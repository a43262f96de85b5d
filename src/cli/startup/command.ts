/** `preforkd startup`: prints or installs a systemd unit for the server of this directory. */

import { realpathSync } from 'node:fs'
import { userInfo } from 'node:os'
import { dirname, isAbsolute, resolve } from 'node:path'
import { Command } from 'commander'
import { isSameFile, resolveDirectorySymlinks } from '../../common/directory.js'
import { exitCodes, throwUsageErrorIf, UsageError } from '../../common/errors.js'
import { throwInvalidValue } from '../../options/option-kinds.js'
import type { Options } from '../../options/registry.js'
import { resolvePreforkdCommand } from '../../system/processes/preforkd-command.js'
import { isAppEntry } from '../commands.js'
import { readConfiguration } from '../configuration.js'
import { findConfigurationFile, MultipleServersError } from '../configuration-file.js'
import { findServers } from '../ctl/discovery.js'
import { parseCommand, parseFlags, removeDaemonFlag } from '../flags.js'
import { printNotice } from '../notices.js'
import { resolveArgs } from '../resolve-args.js'
import type { ServerFlags } from '../server-flags.js'
import {
  type CommandRecord,
  pickServerVariables,
  readCommandRecord,
} from '../state/command-record.js'
import { createJournalCommand } from '../state/log-destination.js'
import { appNameForDirectory } from '../state/state-directory.js'
import { hasSystemdLinger, installUnit } from './install.js'
import { renderUnit, type SystemdUnitPlan } from './unit.js'

interface StartupFlags {
  readonly install?: boolean
  readonly system?: boolean
  readonly unit?: string
}

/**
 * Resolves to the exit code.
 * @throws PreforkdError
 */
export async function runStartup(argv: readonly string[], cwd: string): Promise<number> {
  const command = new Command('preforkd startup')
    .description('Print a systemd unit that starts the server of this directory at boot.')
    .usage('[options] [server options] [SERVER.js [arguments]]')
    .option('--install', 'Install and enable it: a system unit for root, otherwise a user unit.')
    .option('--system', 'Print a system unit that runs as you, for root to install.')
    .option('--unit <NAME>', "The unit's name (default: preforkd- and the name of the server).")
    .addHelpText(
      'after',
      `
Without server options or an app, the unit repeats the last preforkd --daemon in this
directory, or else runs its configuration file.`,
    )
    .allowUnknownOption()
    .allowExcessArguments()
    .passThroughOptions()
  const helpText = parseCommand(command, argv)
  if (helpText !== undefined) {
    process.stdout.write(helpText)
    return exitCodes.stopped
  }
  const flags = command.opts<StartupFlags>()
  const isRoot = process.geteuid?.() === 0
  throwUsageErrorIf(
    flags.install === true && flags.system === true && !isRoot,
    'only root can install a system unit: save the output of preforkd startup --system in /etc/systemd/system',
  )
  const user = isRoot || flags.system ? findUserName() : undefined
  const plan = await planSystemdUnit(await chooseCommand(command.args, cwd), user, flags.unit)
  if (flags.install) process.stdout.write(describeNextSteps(plan, installUnit(plan)))
  else {
    process.stdout.write(renderUnit(plan))
    if (flags.system) printNotice(`save this as /etc/systemd/system/${plan.name}.service`)
    else printNotice('to install this unit, put --install directly after startup')
  }
  if (
    isRoot &&
    process.env.SUDO_USER !== undefined &&
    plan.serverOptions.some((each) => !each.user)
  ) {
    printNotice('this unit runs the app as root: to run it as yourself, omit sudo')
  }
  warnAboutUnusedSymlink(cwd)
  return exitCodes.stopped
}

/** sudo removes PWD, and with it the symlink that the user has entered. */
function warnAboutUnusedSymlink(cwd: string): void {
  const links = ['../current', '../../current'].map((path) => resolve(cwd, path))
  const link = links.find((path) => isSameFile(path, cwd))
  if (link === undefined || resolveDirectorySymlinks(cwd) !== cwd || link === cwd) return
  printNotice(
    `this unit stays in ${cwd}: to follow ${link}, run the command there, or put PWD=${link} after sudo`,
  )
}

async function chooseCommand(args: readonly string[], cwd: string): Promise<CommandRecord> {
  const variables = pickServerVariables(process.env)
  if (args.length > 0) return { cwd, args, variables }
  const record = readCommandRecord(process.env, cwd)
  if (record !== undefined) {
    const words = ['preforkd', ...record.args].join(' ')
    if (!(await isStoppedSideServer(record))) {
      printNotice(`the unit runs "${words}", as you last did in this directory`)
      return { ...record, variables: { ...record.variables, ...variables } }
    }
    printNotice(`the unit runs the configuration file, because "${words}" has stopped`)
  }
  if (variables.PREFORKD_CONFIG || findConfigurationFile(cwd)) return { cwd, args, variables }
  throw new UsageError(
    `${cwd} has no configuration file: name the app, as in preforkd startup server.js`,
  )
}

/** Whether the command ran a server beside those of the configuration file, which is gone again. */
async function isStoppedSideServer({ cwd, args }: CommandRecord): Promise<boolean> {
  if (!args.includes('--no-config') || !findConfigurationFile(cwd)) return false
  const name = (await parseServerFlags(args, cwd)).optionTexts.get('name')
  return typeof name === 'string' && (await findServers({ name })).responsiveServers.length === 0
}

/** Reads the configuration as the server will, so that a mistake shows now and not at boot. */
async function planSystemdUnit(
  { cwd, args, variables }: CommandRecord,
  user: string | undefined,
  unitName: string | undefined,
): Promise<SystemdUnitPlan> {
  const searchPath = createSearchPath(process.env.PATH ?? '')
  const flags = await parseServerFlags(args, cwd)
  const { servers: serverOptions, isList: hasServerList } = await readServers(
    flags,
    { ...process.env, ...variables },
    cwd,
  )
  // A list takes the name of one of its servers in place of an app.
  if (!hasServerList || !serverOptions.some(({ name }) => name === flags.optionTexts.get('app')))
    warnAboutMissingFiles(serverOptions, cwd)
  const isLinked = resolveDirectorySymlinks(cwd) !== cwd
  const serverName =
    (hasServerList ? undefined : serverOptions[0]?.name) ?? appNameForDirectory(cwd)
  return {
    name: chooseUnitName(unitName, serverName),
    user,
    directory: cwd,
    command: [process.execPath, ...process.execArgv, findPreforkdPath(cwd)],
    args: flags.isDaemon ? removeDaemonFlag(args) : args,
    // systemd resolves the symlinks in WorkingDirectory=. Like a shell, tell the server about them.
    variables: { PATH: searchPath, ...(isLinked && { PWD: cwd }), ...variables },
    serverOptions,
    hasServerList,
  }
}

/** This is no error, because a unit may be installed before the first deploy or build. */
function warnAboutMissingFiles(servers: readonly Options[], cwd: string): void {
  for (const path of new Set(
    servers.flatMap(({ serves }) => ('path' in serves ? serves.path : [])),
  )) {
    if (isAppEntry(path, cwd)) continue
    printNotice(
      `the unit runs ${path}, but there is no such file; a word after startup names the app's file, and may be left out`,
    )
  }
}

async function parseServerFlags(args: readonly string[], cwd: string): Promise<ServerFlags> {
  try {
    const resolved = await resolveArgs(args, cwd)
    // At boot, the server that `start NAME` finds running now comes from the configuration file.
    const isRunningName = args[0] === 'start' && resolved.args[0] === 'ctl'
    const flags = parseFlags(isRunningName ? [] : resolved.args)
    if (flags.action === 'serve') return flags
  } catch (error) {
    const [, ownFlag] = /unknown option '(--install|--system|--unit)/.exec(String(error)) ?? []
    throw ownFlag ? new UsageError(`put ${ownFlag} directly after startup`) : error
  }
  throw new UsageError(`startup needs a command that runs a server, not ${args.join(' ')}`)
}

async function readServers(flags: ServerFlags, env: NodeJS.ProcessEnv, cwd: string) {
  const readOptions = async (only: string | undefined) =>
    (await readConfiguration({ ...flags, only }, env, cwd)).options
  try {
    return { servers: [await readOptions(flags.only)], isList: false }
  } catch (error) {
    if (!(error instanceof MultipleServersError)) throw error
    const servers: Options[] = []
    for (const name of error.serverNames) servers.push(await readOptions(name))
    return { servers, isList: true }
  }
}

function chooseUnitName(givenName: string | undefined, serverName: string): string {
  if (givenName === undefined) {
    const safeName = serverName
      .replace(/[^\w.]+/g, '-')
      .replace(/^-|-$/g, '')
      .slice(0, 200)
    return safeName === '' ? 'preforkd-app' : `preforkd-${safeName}`
  }
  if (/^\w[\w.-]{0,200}$/.test(givenName)) return givenName.replace(/\.service$/, '')
  return throwInvalidValue('--unit', 'a name of ASCII letters, digits, dots and hyphens', givenName)
}

/**
 * A copy in a project keeps its path, which follows deploys. Elsewhere, symlinks are resolved,
 * because those of version managers such as fnm last only as long as the shell.
 */
function findPreforkdPath(cwd: string): string {
  const path = resolvePreforkdCommand().scriptPath
  if (path.includes('/_npx/')) {
    throw new UsageError("this preforkd is in npx's cache, which npm may delete: install it first")
  }
  return path.startsWith(`${cwd}/`) || path.includes('/node_modules/') ? path : realpathSync(path)
}

/** systemd's own PATH lacks a Node.js from nvm. npm's additions depend on the directory. */
function createSearchPath(callerPath: string): string {
  const directories = callerPath
    .split(':')
    .filter((directory) => isAbsolute(directory) && !directory.includes('/node_modules/'))
  return [...new Set([dirname(process.execPath), ...directories, '/usr/bin', '/bin'])].join(':')
}

function findUserName(): string {
  try {
    return userInfo().username
  } catch {
    // There is no entry in /etc/passwd. systemd and loginctl accept a number too.
    return `${process.geteuid?.()}`
  }
}

function describeNextSteps({ name, user }: SystemdUnitPlan, path: string): string {
  const scope = user === undefined ? ' --user' : ''
  const lines = [
    `installed and enabled ${path}`,
    'To start it now, stop the server if it is running, and run:',
    `  systemctl${scope} start ${name}`,
    'To read its log, run:',
    `  ${createJournalCommand(`${name}.service`, user === undefined)}`,
  ]
  if (user === undefined && !hasSystemdLinger(findUserName())) {
    lines.push(
      'A user unit runs only while you are logged in, unless you enable lingering:',
      `  sudo loginctl enable-linger ${findUserName()}`,
    )
  }
  return `${lines.join('\n')}\n`
}
