/**
 * Starts the servers under benchmark as child processes: a built preforkd, node:cluster and other
 * programs.
 */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  findLauncher,
  launchArguments,
  launchEnvironment,
} from '../../src/system/processes/launcher.js'
import { costOfAll } from '../../src/tools/herd/counters.js'
import { portOf } from '../clients/tcp.js'
import { freePort } from '../harness/places.js'
import { isAlive, killAll, until } from '../harness/processes.js'
import { Started } from '../harness/started.js'
import type { Arguments } from './arguments.js'
import type { Contestant } from './contest.js'

/** A running server. */
export interface Running {
  readonly port: number
  readonly pid: number
  /** The pids of its kids or cluster workers. */
  kids(): number[]
  stop(): Promise<void>
  /** Kills the server and its kids immediately. */
  kill(): Promise<void>
}

/** How long a server may take to start or to stop. */
const patience = 60_000

export const beside = (file: string) => fileURLToPath(new URL(file, import.meta.url))

/** Distributions install servers in sbin, which is not in every user's PATH. */
const usual = { PATH: `${process.env.PATH}:/usr/sbin:/usr/local/sbin` }

/**
 * Starts the CLI of a built preforkd.
 * @throws Error if there is no build, or the server does not start
 */
export async function startPreforkd(
  dist: string,
  flags: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<Running> {
  const command = join(dist, 'cli/main.js')
  if (!existsSync(command)) throw new Error(`there is no built preforkd in ${dist}`)
  return startCommand(
    [process.execPath, command, '--no-config', ...flags],
    env,
    async (started) => {
      await started.ready()
      return portOf(started.address())
    },
  )
}

/**
 * Starts a program on a free port, which it gets as an argument and in PORT.
 * @throws Error if it does not listen
 */
export async function startProgram(
  wordsFor: (port: number) => readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<Running> {
  const port = await freePort()
  return startCommand(wordsFor(port), { ...env, PORT: `${port}` }, async (started) => {
    await started.listens(port)
    return port
  })
}

export interface Size {
  readonly protocol: 'tcp' | 'http'
  readonly kids: number
  readonly slots: number
}

/** preforkd and both node:cluster modes, all with the same handler. */
export function usualContestants(given: Arguments, size: Size): Contestant<Running>[] {
  const { protocol, kids, slots } = size
  const flags = ['--listen', '127.0.0.1:0', '--kids', `${kids}`, '--slots', `${slots}`]
  const handler = ['--protocol', protocol, '--handler', beside(`./served/${protocol}.mjs`)]
  const cluster = (policy: string) => () =>
    startCluster(policy, kids, beside('./served/listens.mjs'), { PROTOCOL: protocol })
  return [
    {
      name: 'preforkd',
      start: () => startPreforkd(given.dist, [...handler, ...flags, ...given.flags]),
    },
    { name: 'node:cluster, round-robin', start: cluster('rr') },
    { name: 'node:cluster, SCHED_NONE', start: cluster('none') },
  ]
}

/** Starts node:cluster with a program that calls listen(). */
export function startCluster(
  policy: string,
  processes: number,
  program: string,
  env?: NodeJS.ProcessEnv,
): Promise<Running> {
  const words = [process.execPath, beside('./served/cluster.mjs'), policy, `${processes}`, program]
  return startProgram(() => words, env)
}

/** CPU time so far in microseconds: of the parent or primary, and of all processes together. */
export function cpuOf({ pid, kids }: Running): { parent: number; all: number } {
  const of = (pids: readonly number[]) => (costOfAll(pids, 'all').cpuNs ?? 0) / 1_000
  return { parent: of([pid]), all: of([pid, ...kids()]) }
}

/**
 * Starts a program that cannot outlive this process. `waitUntilUp` resolves to its port once it
 * serves.
 */
export async function startCommand(
  [program = '', ...args]: readonly string[],
  env: NodeJS.ProcessEnv,
  up: (started: Started) => Promise<number>,
): Promise<Running> {
  const launch = {
    ...{ descriptors: 3, umask: undefined, chdir: undefined },
    ...{ reads: [], identity: undefined },
  }
  const words = [findLauncher(), ...launchArguments(launch, program, args)]
  const started = new Started(words, { env: launchEnvironment({ ...usual, ...env }), patience })
  const stop = async () => {
    started.signal('SIGTERM')
    // Wait for the exit, not for the output to close: other servers may leave processes behind that
    // hold it open.
    const ended = until(() => started.exit !== undefined, `${program} to end`, patience)
    await ended.finally(() => started.killAll())
  }
  const kill = async () => {
    // Kill the supervisor first, so that it cannot restart the others.
    const pids = started.exit === undefined ? [started.pid, ...started.kids] : []
    killAll(pids)
    await until(() => !pids.some(isAlive), `${program} to end`, patience)
  }
  try {
    return { port: await up(started), pid: started.pid, kids: () => started.kids, stop, kill }
  } catch (error) {
    await stop()
    throw error
  }
}
