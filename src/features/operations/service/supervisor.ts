/**
 * Detects a supervisor that would react to this process's exit. Checked at startup, and before an
 * upgrade, in which this process exits while the server keeps running.
 */

import { execFileSync } from 'node:child_process'
import { basename } from 'node:path'
import { readCommandLine } from '../../../system/processes/process-info.js'
import { readProcessStat } from '../../../system/processes/stat.js'
import { supervisedVariable } from './supervised.js'

/** Programs that restart a server when its process exits. */
const restartingSupervisors = [
  'PM2',
  'circusd',
  'forever',
  'god',
  'monit',
  'nodemon',
  'perpd',
  'runsv',
  's6-supervise',
  'supervise',
  'supervisord',
]
/** Programs that exit together with their child: container init processes and Procfile runners. */
const supervisorsThatExitWithChild = [
  'catatonit',
  'docker-init',
  'dumb-init',
  'tini',
  'foreman',
  'honcho',
  'overmind',
  'pm2-runtime',
]
/**
 * Wrappers that exit with their child, so their own parent matters. A shell is one only if it runs
 * a script.
 */
const wrapperCommands = ['npm', 'npx', 'pnpm', 'pnpx', 'yarn']
const shells = ['ash', 'bash', 'busybox', 'dash', 'ksh', 'sh', 'zsh']
/** For these programs, the script's name is the more informative one. */
const interpreterPattern = /^(node|perl|python[\d.]*|ruby)$/
/** The most wrappers to expect between a supervisor and a server. */
const maxWrapperDepth = 8

/** A process's parent pid and command line. */
interface ProcessInfo {
  readonly parentPid: number
  readonly argv: readonly string[]
}

interface LaunchContext {
  readonly pid: number
  /** The process that started this one, if it is still the parent. */
  readonly starterPid: number | undefined
  readonly env: NodeJS.ProcessEnv
  readonly readProcess: (pid: number) => ProcessInfo | undefined
}

/**
 * Explains why this process must not be replaced: a supervisor would start a second server, or
 * exit. Undefined if no known supervisor waits for it.
 */
export function describeSupervisorConflict({
  pid,
  starterPid,
  env,
  readProcess,
}: LaunchContext): string | undefined {
  if (env[supervisedVariable] !== undefined) {
    return 'the process that manages several servers would assume that this one has exited; stop the server and start it again'
  }
  // systemd follows the new parent, but only if it is notified.
  if (env.NOTIFY_SOCKET) return undefined
  if (env.SYSTEMD_EXEC_PID === `${pid}`) {
    return 'systemd would assume that the service has exited; set Type=notify in its unit'
  }
  const name = starterPid === undefined ? undefined : findSupervisor(starterPid, readProcess)
  if (name === undefined) return undefined
  const consequence = restartingSupervisors.includes(name)
    ? 'start a second server'
    : 'exit with this process'
  return `${name} would ${consequence}; stop the server and start it again, or start with --upgrade to allow it anyway`
}

/**
 * Whether SIGUSR2 means stop: nodemon sends it when a file changes, and then restarts the program.
 * Call this at startup, because a shell in between also gets the signal and may have exited by
 * then.
 */
export function isRestartedBySigusr2(): boolean {
  return findSupervisor(process.ppid, readProcess) === 'nodemon'
}

/** The name of the supervisor that is `pid`, or that started it through wrappers. */
function findSupervisor(
  pid: number,
  readProcess: LaunchContext['readProcess'],
): string | undefined {
  let ancestor = readProcess(pid)
  for (let i = 0; i < maxWrapperDepth && ancestor !== undefined; i++) {
    const name = programName(ancestor.argv)
    if (restartingSupervisors.includes(name) || supervisorsThatExitWithChild.includes(name))
      return name
    const runsScript = ancestor.argv.slice(1).some((arg) => /^(-\w*c|[^-].*)$/.test(arg))
    if (!wrapperCommands.includes(name) && !(shells.includes(name) && runsScript)) return undefined
    ancestor = readProcess(ancestor.parentPid)
  }
  return undefined
}

/**
 * The program that a command line runs: `bash` for `-bash`, `npm` for `node /usr/lib/npm-cli.js`.
 */
function programName([first = '', second = '-']: readonly string[]): string {
  const name = baseProgramName(first)
  return interpreterPattern.test(name) && !second.startsWith('-') ? baseProgramName(second) : name
}

function baseProgramName(arg: string): string {
  return basename(arg).replace(/^-|:$|(-cli)?\.[cm]?js$/g, '')
}

/** Returns undefined if the process has exited or cannot be inspected. */
export function readProcess(pid: number): ProcessInfo | undefined {
  try {
    if (process.platform === 'linux') {
      const stat = readProcessStat(pid)
      // A process that has set its title has spaces instead of NUL bytes.
      const words = readCommandLine(pid).flatMap((arg) => arg.split(' '))
      return stat && { parentPid: stat.parent, argv: words.filter(Boolean) }
    }
    const line = execFileSync('ps', ['-o', 'ppid=,command=', '-p', `${pid}`], { encoding: 'utf8' })
    const [parent, ...argv] = line.trim().split(/\s+/)
    return { parentPid: Number(parent), argv }
  } catch {
    return undefined
  }
}
