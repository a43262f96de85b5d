/** Starts and stops the processes under benchmark. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import {
  findLauncher,
  launchArguments,
  launchEnvironment,
} from '../../src/system/processes/launcher.js'
import { portOf } from '../support/clients/tcp.js'
import { childPids, isAlive, killAll, waitUntil } from '../support/harness/processes.js'
import { TestProcess } from '../support/harness/test-process.js'

export const startTimeoutMs = 30_000
/** After this time, a program that has not stopped is killed. */
const stopTimeoutMs = 3_000

/** Distributions install servers in sbin, which is not in every user's PATH. */
export const searchPath = `${process.env.PATH}:/usr/sbin:/usr/local/sbin`

/** Starts a program that cannot outlive this process. `stdio` maps its fds to ours. */
export function startProgram(
  [program = '', ...args]: readonly string[],
  env: NodeJS.ProcessEnv = {},
  cwd?: string,
  stdio: Readonly<Record<number, number>> = {},
): TestProcess {
  const launch = {
    keptDescriptorCount: 3,
    umask: undefined,
    chdir: cwd,
    filesToRead: [],
    identity: undefined,
  }
  return new TestProcess([findLauncher(), ...launchArguments(launch, program, args)], {
    env: launchEnvironment({ PATH: searchPath, ...env }),
    inherits: stdio,
    timeoutMs: startTimeoutMs,
  })
}

/** The pids of a running program and of all its descendants. */
export function listProcessTree(program: TestProcess): number[] {
  const withDescendants = (pid: number): number[] => [
    pid,
    ...childPids(pid).flatMap(withDescendants),
  ]
  return program.exit === undefined ? withDescendants(program.pid) : []
}

/** Kills a program and its descendants. `signal` first gives it a chance to clean up. */
export async function stopProgram(program: TestProcess, signal?: NodeJS.Signals): Promise<void> {
  if (signal !== undefined) {
    program.signal(signal)
    await waitUntil(() => program.exit !== undefined, 'the exit', stopTimeoutMs).catch(() => {})
  }
  // Otherwise a supervisor could fork a worker that is not in the list.
  program.signal('SIGSTOP')
  const pids = listProcessTree(program)
  killAll(pids)
  await waitUntil(() => !pids.some(isAlive), 'killed processes to exit')
}

/**
 * Starts the CLI of a built preforkd, and waits until it is ready.
 * @throws Error if there is no build, or the server does not start
 */
export async function startPreforkd(dist: string, flags: readonly string[]) {
  const command = join(dist, 'cli/main.js')
  if (!existsSync(command)) throw new Error(`there is no built preforkd in ${dist}`)
  const parent = startProgram([process.execPath, command, '--no-config', ...flags])
  const stop = () => stopProgram(parent, 'SIGTERM')
  try {
    await parent.ready()
    return { port: portOf(parent.address()), pid: parent.pid, kids: () => parent.kids, stop }
  } catch (error) {
    await stop()
    throw error
  }
}
