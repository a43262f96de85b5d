/**
 * Detects a supervisor that would react to this process's exit. Checked at startup, and before an
 * upgrade, in which this process exits while the server keeps running.
 */

import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { statOf } from '../../system/processes/stat.js'
import { supervisedName } from './supervised.js'

/** Programs that restart a server when its process exits. */
const restarting = [
  ...['PM2', 'circusd', 'forever', 'god', 'monit', 'nodemon', 'perpd', 'runsv', 's6-supervise'],
  ...['supervise', 'supervisord'],
]
/** Programs that exit together with their child: container init processes and Procfile runners. */
const ending = [
  ...['catatonit', 'docker-init', 'dumb-init', 'tini'],
  ...['foreman', 'honcho', 'overmind', 'pm2-runtime'],
]
/**
 * Wrappers that exit with their child, so their own parent matters. A shell is one only if it runs
 * a script.
 */
const between = ['npm', 'npx', 'pnpm', 'pnpx', 'yarn']
const shells = ['ash', 'bash', 'busybox', 'dash', 'ksh', 'sh', 'zsh']
/** For these programs, the script's name is the more informative one. */
const interpreter = /^(node|perl|python[\d.]*|ruby)$/
/** The most wrappers to expect between a supervisor and a server. */
const mostBetween = 8

/** A process's parent pid and command line. */
export interface Relative {
  readonly parent: number
  readonly words: readonly string[]
}

export interface Start {
  readonly pid: number
  /** The process that started this one, if it is still the parent. */
  readonly startedBy: number | undefined
  readonly env: NodeJS.ProcessEnv
  readonly lookAt: (pid: number) => Relative | undefined
}

/**
 * Explains why this process must not be replaced: a supervisor would start a second server, or
 * exit. Undefined if no known supervisor waits for it.
 */
export function whoAwaits({ pid, startedBy, env, lookAt }: Start): string | undefined {
  if (env[supervisedName] !== undefined) {
    return 'the process that manages several servers would assume that this one has exited; reload with HUP'
  }
  // systemd follows the new parent, but only if it is notified.
  if (env.NOTIFY_SOCKET) return undefined
  if (env.SYSTEMD_EXEC_PID === `${pid}`) {
    return 'systemd would assume that the service has exited; set Type=notify in its unit'
  }
  const name = startedBy === undefined ? undefined : supervisorOf(startedBy, lookAt)
  if (name === undefined) return undefined
  const then = restarting.includes(name) ? 'start a second server' : 'exit with this process'
  return `${name} would ${then}; reload with HUP, or start with --upgrade to allow it anyway`
}

/**
 * Whether SIGUSR2 means stop: nodemon sends it when a file changes, and then restarts the program.
 * Call this at startup, because a shell in between also gets the signal and may have exited by
 * then.
 */
export function endsByUsr2(): boolean {
  return supervisorOf(process.ppid, lookAt) === 'nodemon'
}

/** The name of the supervisor that is `pid`, or that started it through wrappers. */
function supervisorOf(pid: number, lookAt: Start['lookAt']): string | undefined {
  let relative = lookAt(pid)
  for (let i = 0; i < mostBetween && relative !== undefined; i++) {
    const name = programOf(relative.words)
    if (restarting.includes(name) || ending.includes(name)) return name
    const runsScript = relative.words.slice(1).some((word) => /^(-\w*c|[^-].*)$/.test(word))
    if (!between.includes(name) && !(shells.includes(name) && runsScript)) return undefined
    relative = lookAt(relative.parent)
  }
  return undefined
}

/**
 * The program that a command line runs: `bash` for `-bash`, `npm` for `node /usr/lib/npm-cli.js`.
 */
function programOf([first = '', second = '-']: readonly string[]): string {
  const name = nameOf(first)
  return interpreter.test(name) && !second.startsWith('-') ? nameOf(second) : name
}

function nameOf(word: string): string {
  return basename(word).replace(/^-|:$|(-cli)?\.[cm]?js$/g, '')
}

/** Returns undefined if the process has exited or cannot be inspected. */
export function lookAt(pid: number): Relative | undefined {
  try {
    if (process.platform === 'linux') {
      const stat = statOf(pid)
      // A process that has set its title has spaces instead of NUL bytes.
      const words = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split(/[\0 ]+/)
      return stat && { parent: stat.parent, words: words.filter(Boolean) }
    }
    const line = execFileSync('ps', ['-o', 'ppid=,command=', '-p', `${pid}`], { encoding: 'utf8' })
    const [parent, ...words] = line.trim().split(/\s+/)
    return { parent: Number(parent), words }
  } catch {
    return undefined
  }
}
