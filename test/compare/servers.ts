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
import { totalCost } from '../../src/tools/herd/counters.js'
import { portOf } from '../clients/tcp.js'
import { freePort } from '../harness/addresses.js'
import { isAlive, killAll, waitUntil } from '../harness/processes.js'
import { TestProcess } from '../harness/test-process.js'
import type { BenchOptions } from './arguments.js'
import type { Candidate } from './comparison.js'

/** A running server. */
export interface RunningServer {
  readonly port: number
  readonly pid: number
  /** The pids of its kids or cluster workers. */
  kids(): number[]
  stop(): Promise<void>
  /** Kills the server and its kids immediately. */
  kill(): Promise<void>
}

/** How long a server may take to start or to stop. */
const startStopTimeoutMs = 60_000

export const siblingPath = (file: string) => fileURLToPath(new URL(file, import.meta.url))

/** Distributions install servers in sbin, which is not in every user's PATH. */
const baseEnv = { PATH: `${process.env.PATH}:/usr/sbin:/usr/local/sbin` }

/**
 * Starts the CLI of a built preforkd.
 * @throws Error if there is no build, or the server does not start
 */
export async function startPreforkd(
  dist: string,
  flags: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<RunningServer> {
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
  buildCommand: (port: number) => readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<RunningServer> {
  const port = await freePort()
  return startCommand(buildCommand(port), { ...env, PORT: `${port}` }, async (started) => {
    await started.waitUntilListening(port)
    return port
  })
}

export interface ServerSize {
  readonly protocol: 'tcp' | 'http'
  readonly kids: number
  readonly slots: number
}

/** preforkd and both node:cluster modes, all with the same handler. */
export function standardCandidates(
  options: BenchOptions,
  size: ServerSize,
): Candidate<RunningServer>[] {
  const { protocol, kids, slots } = size
  const flags = ['--listen', '127.0.0.1:0', '--kids', `${kids}`, '--slots', `${slots}`]
  const handler = ['--protocol', protocol, '--handler', siblingPath(`./served/${protocol}.mjs`)]
  const clusterStarter = (policy: string) => () =>
    startCluster(policy, kids, siblingPath('./served/listens.mjs'), { PROTOCOL: protocol })
  return [
    {
      name: 'preforkd',
      start: () => startPreforkd(options.dist, [...handler, ...flags, ...options.flags]),
    },
    { name: 'node:cluster, round-robin', start: clusterStarter('rr') },
    { name: 'node:cluster, SCHED_NONE', start: clusterStarter('none') },
  ]
}

/** Starts node:cluster with a program that calls listen(). */
export function startCluster(
  policy: string,
  processes: number,
  program: string,
  env?: NodeJS.ProcessEnv,
): Promise<RunningServer> {
  const argv = [
    process.execPath,
    siblingPath('./served/cluster.mjs'),
    policy,
    `${processes}`,
    program,
  ]
  return startProgram(() => argv, env)
}

/** CPU time so far in microseconds: of the parent or primary, and of all processes together. */
export function cpuTimeUs({ pid, kids }: RunningServer): { parent: number; all: number } {
  const sumUs = (pids: readonly number[]) => (totalCost(pids, 'all').cpuNs ?? 0) / 1_000
  return { parent: sumUs([pid]), all: sumUs([pid, ...kids()]) }
}

/**
 * Starts a program that cannot outlive this process. `waitUntilUp` resolves to its port once it
 * serves.
 */
export async function startCommand(
  [program = '', ...args]: readonly string[],
  env: NodeJS.ProcessEnv,
  waitUntilUp: (started: TestProcess) => Promise<number>,
): Promise<RunningServer> {
  const launch = {
    descriptors: 3,
    umask: undefined,
    chdir: undefined,
    reads: [],
    identity: undefined,
  }
  const argv = [findLauncher(), ...launchArguments(launch, program, args)]
  const serverProcess = new TestProcess(argv, {
    env: launchEnvironment({ ...baseEnv, ...env }),
    timeoutMs: startStopTimeoutMs,
  })
  const stop = async () => {
    serverProcess.signal('SIGTERM')
    // Wait for the exit, not for the output to close: other servers may leave processes behind that
    // hold it open.
    const exitPromise = waitUntil(
      () => serverProcess.exit !== undefined,
      `${program} to end`,
      startStopTimeoutMs,
    )
    await exitPromise.finally(() => serverProcess.killAll())
  }
  const kill = async () => {
    // Kill the supervisor first, so that it cannot restart the others.
    const pids = serverProcess.exit === undefined ? [serverProcess.pid, ...serverProcess.kids] : []
    killAll(pids)
    await waitUntil(() => !pids.some(isAlive), `${program} to end`, startStopTimeoutMs)
  }
  try {
    return {
      port: await waitUntilUp(serverProcess),
      pid: serverProcess.pid,
      kids: () => serverProcess.kids,
      stop,
      kill,
    }
  } catch (error) {
    await stop()
    throw error
  }
}
