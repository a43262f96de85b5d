/** Finds who would notice the end of this process. Asked before an upgrade, which ends it while the server goes on, and at the start. */

import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { statOf } from '../../system/processes/stat.js'
import { supervisedName } from './supervised.js'

/** Programs that start a server again when its process ends. */
const restarting = [
  ...['PM2', 'circusd', 'forever', 'god', 'monit', 'nodemon', 'perpd', 'runsv', 's6-supervise'],
  ...['supervise', 'supervisord'],
]
/** Programs that end with the process that they have started: the first of a container, and those that run a Procfile. */
const ending = [
  ...['catatonit', 'docker-init', 'dumb-init', 'tini'],
  ...['foreman', 'honcho', 'overmind', 'pm2-runtime'],
]
/** These end with what they run, so whoever has started them counts. A shell does so only if it runs a script. */
const between = ['npm', 'npx', 'pnpm', 'pnpx', 'yarn']
const shells = ['ash', 'bash', 'busybox', 'dash', 'ksh', 'sh', 'zsh']
/** Of what these run, the name of the script says more. */
const interpreter = /^(node|perl|python[\d.]*|ruby)$/
/** Nobody has more of them between a supervisor and a server. */
const mostBetween = 8

/** What is known of a process. */
export interface Relative {
  readonly parent: number
  /** Its command line. */
  readonly words: readonly string[]
}

export interface Start {
  readonly pid: number
  /** The process that has started this one, if it is still there. */
  readonly startedBy: number | undefined
  readonly env: NodeJS.ProcessEnv
  readonly lookAt: (pid: number) => Relative | undefined
}

/**
 * Why this process must not be replaced: somebody would start a second server, or end. undefined if nobody is known to wait
 * for its end.
 */
export function whoAwaits({ pid, startedBy, env, lookAt }: Start): string | undefined {
  if (env[supervisedName] !== undefined) {
    return 'the process that manages several servers would assume that this one has exited; reload with HUP'
  }
  // systemd follows the new parent, but only if it is told.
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
 * Whether USR2 asks this process to end: nodemon sends it when a file has changed, and starts the program again. Call it at the
 * start. When the signal comes, a shell between the two gets it too, and may have ended.
 */
export function endsByUsr2(): boolean {
  return supervisorOf(process.ppid, lookAt) === 'nodemon'
}

/** The name of the supervisor that has started `pid`, or is `pid`. */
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

/** The name of the program that a command runs: `bash` for `-bash`, `npm` for `node /usr/lib/npm-cli.js`. */
function programOf([first = '', second = '-']: readonly string[]): string {
  const name = nameOf(first)
  return interpreter.test(name) && !second.startsWith('-') ? nameOf(second) : name
}

function nameOf(word: string): string {
  return basename(word).replace(/^-|:$|(-cli)?\.[cm]?js$/g, '')
}

/** Looks at a process; undefined if it has ended, or if the system does not tell. */
export function lookAt(pid: number): Relative | undefined {
  try {
    if (process.platform === 'linux') {
      const stat = statOf(pid)
      // A process with a title of its own has spaces in place of zero bytes.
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
