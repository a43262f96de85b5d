/**
 * Starts the CLI with one kid and a fully controlled environment, to test what the kid inherits.
 */

import { closeSync, openSync, readFileSync } from 'node:fs'
import type { Test } from 'tap'
import { childPids, isAlive, signal, waitUntil } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'
import { socketPath } from '../../support/harness/test-server.js'

/**
 * Variables that must reach kids unchanged. `npm run suite -- mutants` uses PATH to find leftover
 * processes.
 */
export const userVariables = {
  PATH: process.env.PATH ?? '/usr/bin:/bin',
  LANG: 'C',
  DATABASE: 'a=b',
  LISTEN_HOST: '127.0.0.1',
  WATCHDOG_INTERVAL: '5',
}

interface StartOptions {
  readonly env: Record<string, string>
  /** Extra descriptors that the parent inherits. */
  readonly strays?: readonly number[]
  /** Shell redirections for the parent. */
  readonly redirections?: string
  /** A shell command to run before the parent is exec'd. */
  readonly before?: string
}

/**
 * Starts the CLI with one kid and exactly this environment, without tap's hooks. Returns the pids
 * of parent and kid.
 */
export async function startBareCli(
  t: Test,
  args: readonly string[],
  { env, strays = [], redirections = '', before = ':' }: StartOptions,
) {
  const devNull = openSync('/dev/null', 'r')
  const inheritedFds = Object.fromEntries(strays.map((stray) => [stray, devNull]))
  const listenArgs = ['--listen', `name=unix:${socketPath(t)}`, '--kids', '1']
  const assignments = Object.entries(env).map(([name, value]) => `${name}=${value}`)
  const shellArgs = ['-c', `${before}; exec env -i "$@" ${redirections}`, 'sh', ...assignments]
  const flags = [...shellArgs, process.execPath]
  const parent = new CliRun(t, [...args, ...listenArgs], {
    node: 'sh',
    flags,
    inherits: inheritedFds,
  })
  closeSync(devNull)
  const { pid } = parent
  // The parent lacks the variable by which `LabRun` finds leftover processes.
  t.teardown(() => parent.signal('SIGKILL'))
  // The launcher sets LISTEN_PID last, just before it execs the kid.
  const isLaunched = (kid: number) => {
    try {
      return environmentOf(kid).LISTEN_PID === `${kid}`
    } catch {
      // The parent also spawns short-lived processes.
      return false
    }
  }
  let kid = 0
  await waitUntil(() => {
    kid = childPids(pid).find(isLaunched) ?? 0
    return kid !== 0
  }, 'a kid')
  return { pid, kid }
}

/** Kills the parent and waits for its kid to die. */
export async function killBareCli({ pid, kid }: { pid: number; kid: number }): Promise<void> {
  await signal(pid, 'SIGKILL')
  await waitUntil(() => !isAlive(kid), 'the kid to end with its parent')
}

export function environmentOf(pid: number): Record<string, string> {
  const entries = readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0').filter(Boolean)
  return Object.fromEntries(entries.map((entry) => entry.split(/=(.*)/s, 2)))
}

/** The variables that the parent sets for its first kid. */
export function protocolVariables(kid: number): Record<string, string> {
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
