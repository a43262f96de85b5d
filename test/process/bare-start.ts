/** Starts the command with one kid and exactly what a test gives it, to see what of that the kid has. */

import { spawn } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import { isAlive, offspring, signal, until } from '../harness/processes.js'
import { socketPath } from '../harness/served.js'

const program = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url))

/** What is nobody's business but the kids'. */
export const theirs = { PATH: '/usr/bin:/bin', LANG: 'C', DATABASE: 'a=b' }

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
  { env, strays, redirections = '', before = ':' }: Start,
) {
  const stdio = ['ignore', 'ignore', 'ignore'] as ('ignore' | number)[]
  const nothing = openSync('/dev/null', 'r')
  for (const stray of strays ?? []) stdio[stray] = nothing
  // What is passed over is closed in the new process.
  for (let fd = 0; fd < stdio.length; fd++) stdio[fd] ??= 'ignore'
  const listen = ['--listen', `name=unix:${socketPath(t)}`, '--kids', '1']
  const assignments = Object.entries(env).map(([name, value]) => `${name}=${value}`)
  const command = [process.execPath, program, ...args, ...listen]
  const parent = spawn(
    'sh',
    ['-c', `${before}; exec env -i "$@" ${redirections}`, 'sh', ...assignments, ...command],
    { stdio },
  )
  closeSync(nothing)
  const pid = parent.pid as number
  t.teardown(() => parent.kill('SIGKILL'))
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
