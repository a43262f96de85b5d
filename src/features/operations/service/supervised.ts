/** A server's side of the link to the multi-server supervisor that started it. */

import { logicalCwdVariable } from '../../../common/directory.js'
import { exitCodes, KidStopError, type PreforkdError } from '../../../common/errors.js'
import { isUpgrade } from './system/handover-variable.js'

/** The environment variable that marks a supervised server. Its value is the server's name. */
export const supervisedVariable = 'PREFORKD_SUPERVISED'

/** Whether a list or an upgrade has started this process, and not a user. */
export function isStartedByPreforkd(env: NodeJS.ProcessEnv): boolean {
  return env[supervisedVariable] !== undefined || isUpgrade(env)
}

/**
 * EX_TEMPFAIL. A supervised server exits with this instead of code 2 if its options may well be
 * right, because its supervisor does not retry code 2.
 */
export const unavailableFileExitCode = 75

/** The errnos of a disk that is full, or not mounted yet. A bare mount point belongs to root. */
const diskErrorCodes = ['ENOSPC', 'EDQUOT', 'ENOENT', 'EACCES', 'EROFS', 'EIO', 'ESTALE']

/** The exit code of a supervised server that has failed with `error`. */
export function supervisedExitCode(error: PreforkdError): number {
  if (error instanceof KidStopError) return exitCodes.doNotRestart
  const { exitCode, cause } = error
  const { code = '' } = (cause ?? {}) as NodeJS.ErrnoException
  const isDiskError = exitCode === exitCodes.usage && diskErrorCodes.includes(code)
  return isDiskError ? unavailableFileExitCode : exitCode
}

/** A server is up, or its first start has failed and it keeps trying. */
export type StartResult = 'ready' | 'retrying'

/**
 * Returns a function that reports the start's result. Calls `onOrphaned` when the supervisor exits or
 * disconnects. Does nothing for a standalone server. Deletes the variable, so that kids do not
 * inherit it.
 */
export function connectToSupervisor(
  env: NodeJS.ProcessEnv,
  onOrphaned: () => void,
): (result?: StartResult) => void {
  const isSupervised = env[supervisedVariable] !== undefined
  delete env[supervisedVariable]
  delete env[logicalCwdVariable]
  if (!isSupervised || process.send === undefined) return () => {}
  if (process.connected) process.once('disconnect', onOrphaned)
  else onOrphaned()
  return (result = 'ready') => void (process.connected && process.send?.(result))
}
