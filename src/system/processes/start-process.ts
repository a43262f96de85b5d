/**
 * Safe wrappers for spawning and signalling processes. Server code uses them instead of `spawn`,
 * whose errors could crash it.
 */

import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { findInPath } from '../../common/directory.js'
import { SystemError } from '../../common/errors.js'
import { spawnKeepingFlags } from './shared-flags.js'

/*
 * Pitfalls of node:child_process when the system refuses a call:
 * - The child emits `error` if it cannot be spawned, and for each signal that fails with EPERM. An
 *   unhandled `error` crashes this process.
 * - On EMFILE the child has no `stdio`, and the pipes that Node.js created for it leak. So open
 *   them yourself and pass descriptors.
 * - Until a failed spawn is reported, `kill` uses an uninitialised pid. That may be any process or
 *   group, or -1 for all. So only `signalProcess` calls it.
 */

/**
 * Like `spawn`, but an `error` event cannot crash this process, and the descriptors from 3 on keep
 * their O_NONBLOCK.
 */
export function startProcess(
  program: string,
  args: readonly string[],
  options: SpawnOptions,
): ChildProcess {
  try {
    const child = spawnKeepingFlags(options, (extra) =>
      spawn(program, args, { ...options, ...extra }),
    )
    return child.on('error', () => {})
  } catch (error) {
    // Node's own message names no limit.
    throw (error as NodeJS.ErrnoException).code === 'E2BIG'
      ? new SystemError('spawn', 'E2BIG')
      : error
  }
}

/** Calls `callback` asynchronously if the spawn failed, but never for a failed signal. */
export function onSpawnError(child: ChildProcess, callback: (error: Error) => void): void {
  child.once('error', (error: NodeJS.ErrnoException) => {
    if (child.pid !== undefined) return
    // Node's own message for EMFILE has no remedy.
    callback(error.code === 'EMFILE' ? new SystemError('spawn', error.code) : error)
  })
}

/** Sends a signal. Returns false if there is no such process, or if it may not be signalled. */
export function signalProcess(child: ChildProcess, signal: NodeJS.Signals): boolean {
  return child.pid !== undefined && child.kill(signal)
}

/** Through this path, Linux can execute the running binary even if a deploy has deleted it. */
export const runningExecutable = '/proc/self/exe'

/** The path for spawning another Node.js. */
export function nodeExecutable(): string {
  const { execPath } = process
  if (existsSync(runningExecutable)) return existsSync(execPath) ? execPath : runningExecutable
  // On Linux without /proc, `execPath` is the command as it was typed, such as `node`.
  return execPath.includes('/') ? resolve(execPath) : (findInPath(execPath) ?? execPath)
}
