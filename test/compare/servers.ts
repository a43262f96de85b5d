/** Starts what the benches measure, in the background of this process: a built preforkd, node:cluster, and other programs. */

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

/** A server that is up. */
export interface Running {
  readonly port: number
  readonly pid: number
  /** Its kids, or the processes of the cluster. */
  kids(): number[]
  stop(): Promise<void>
  /** Ends it and its kids at once. */
  kill(): Promise<void>
}

/** How long, in milliseconds, a server may take to start or to stop. */
const patience = 60_000

export const beside = (file: string) => fileURLToPath(new URL(file, import.meta.url))

/** Where distributions put servers is not in everybody's path. */
const usual = { PATH: `${process.env.PATH}:/usr/sbin:/usr/local/sbin` }

/** Starts the command of a built preforkd. @throws Error where there is none, or it does not start */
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

/** Starts a program that listens at the port that it is told. @throws Error where it does not */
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

/** preforkd and node:cluster, with the same handler or app. */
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

/** Starts node:cluster with a program that listens by itself. */
export function startCluster(
  policy: string,
  processes: number,
  program: string,
  env?: NodeJS.ProcessEnv,
): Promise<Running> {
  const words = [process.execPath, beside('./served/cluster.mjs'), policy, `${processes}`, program]
  return startProgram(() => words, env)
}

/** Microseconds of CPU so far: of the parent or primary, and of all processes together. */
export function cpuOf({ pid, kids }: Running): { parent: number; all: number } {
  const of = (pids: readonly number[]) => (costOfAll(pids, 'all').cpuNs ?? 0) / 1_000
  return { parent: of([pid]), all: of([pid, ...kids()]) }
}

/** Starts a program that ends when this process does, however that ends. `up` settles with its port once it serves. */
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
    // What other servers leave behind may keep their output open.
    const ended = until(() => started.exit !== undefined, `${program} to end`, patience)
    await ended.finally(() => started.killAll())
  }
  const kill = async () => {
    // The supervisor comes first, so that it replaces nobody.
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
