/** Starts the command with one kid and exactly what a test gives it, to see what of that the kid has. */

import { closeSync, openSync, readFileSync } from 'node:fs'
import type { Test } from 'tap'
import { isAlive, offspring, signal, until } from '../harness/processes.js'
import { Run } from '../harness/run.js'
import { socketPath } from '../harness/served.js'

/** What is nobody's business but the kids'. By PATH, `npm run mutants` finds what a test has left. */
export const theirs = { PATH: process.env.PATH ?? '/usr/bin:/bin', LANG: 'C', DATABASE: 'a=b' }

interface Start {
  readonly env: Record<string, string>
  /** Descriptors it is started with. */
  readonly strays?: readonly number[]
  /** A shell's redirections. */
  readonly redirections?: string
  /** What the shell does before it turns into the parent. */
  readonly before?: string
}

/** Starts the command with one kid and exactly this environment, without tap's hooks; gives its pid and the kid's. */
export async function start(
  t: Test,
  args: readonly string[],
  { env, strays = [], redirections = '', before = ':' }: Start,
) {
  const nothing = openSync('/dev/null', 'r')
  const inherits = Object.fromEntries(strays.map((stray) => [stray, nothing]))
  const listen = ['--listen', `name=unix:${socketPath(t)}`, '--kids', '1']
  const assignments = Object.entries(env).map(([name, value]) => `${name}=${value}`)
  const shell = ['-c', `${before}; exec env -i "$@" ${redirections}`, 'sh', ...assignments]
  const flags = [...shell, process.execPath]
  const parent = new Run(t, [...args, ...listen], { node: 'sh', flags, inherits })
  closeSync(nothing)
  const { pid } = parent
  // It has lost the variable by which a run finds what is left.
  t.teardown(() => parent.signal('SIGKILL'))
  // The launcher sets it last before it turns into the kid.
  const launched = (kid: number) => {
    try {
      return environmentOf(kid).LISTEN_PID === `${kid}`
    } catch {
      // The parent also starts processes that end at once.
      return false
    }
  }
  let kid = 0
  await until(() => {
    kid = offspring(pid).find(launched) ?? 0
    return kid !== 0
  }, 'a kid')
  return { pid, kid }
}

/** Ends a parent, and sees that its kid ends. */
export async function end({ pid, kid }: { pid: number; kid: number }): Promise<void> {
  await signal(pid, 'SIGKILL')
  await until(() => !isAlive(kid), 'the kid to end with its parent')
}

export function environmentOf(pid: number): Record<string, string> {
  const entries = readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0').filter(Boolean)
  return Object.fromEntries(entries.map((entry) => entry.split(/=(.*)/s, 2)))
}

/** What the parent itself puts into the environment of its first kid. */
export function ofProtocol(kid: number): Record<string, string> {
  return {
    PREFORKD_PROTOCOL: '1',
    PREFORKD_FEATURES: 'parking ends next clients pings more',
    PREFORKD_COMMAND_FD: '4',
    PREFORKD_STATUS_FD: '5',
    PREFORKD_KID: '1',
    PREFORKD_INDEX: '0',
    PREFORKD_GENERATION: '1',
    LISTEN_FDS: '1',
    LISTEN_FDNAMES: 'name',
    LISTEN_PID: `${kid}`,
  }
}
