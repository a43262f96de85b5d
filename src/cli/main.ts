/**
 * The CLI entry point: runs the command and exits with a code that identifies the kind of failure.
 */

import { firstLineOfError, PreforkdError, SystemError } from '../common/errors.js'
import { assertNotWindows } from '../common/platform.js'
import { startBufferingSignals } from '../features/operations/service/signals.js'
import {
  supervisedExitCode,
  supervisedVariable,
} from '../features/operations/service/supervised.js'
import { isUpgrade } from '../features/operations/service/system/handover-variable.js'
import { writeErrorLines } from '../system/processes/journal.js'
import { exitCommand, flushCommandOutput } from './output-errors.js'
import { reexecWithoutPreloads } from './reexec.js'

async function main(): Promise<number> {
  assertNotWindows()
  // Loading the other modules takes a moment, and a script may send SIGHUP right after starting the
  // server.
  startBufferingSignals()
  await reexecWithoutPreloads()
  const { runCommand } = await import('./run-command.js')
  return runCommand(process.argv.slice(2)).finally(flushCommandOutput)
}

/**
 * If this process is the new parent of an upgrade, reports the startup failure to the old parent.
 */
async function reportFailureToOldParent(reason: string): Promise<void> {
  if (!isUpgrade(process.env)) return
  const { Handover } = await import('../features/operations/service/system/handover.js')
  Handover.takeFromEnvironment(process.env)?.discard(reason)
}

/** Wraps a failed system call in a SystemError, because its stack trace would not help the user. */
function toSystemError(error: unknown): SystemError | undefined {
  const { syscall, code, path } = error as NodeJS.ErrnoException
  return syscall === undefined || code === undefined
    ? undefined
    : new SystemError(syscall, code, path)
}

/** Runs the CLI, then exits the process. */
export function command(): void {
  const isSupervised = process.env[supervisedVariable] !== undefined
  main().then(exitCommand, async (thrown: unknown) => {
    const error = toSystemError(thrown) ?? thrown
    if (!(error instanceof PreforkdError)) throw error
    await reportFailureToOldParent(error.message).catch(() => {})
    // Print the details first and the summary last, where people read first.
    if (typeof error.cause === 'string' && error.cause !== '') writeErrorLines(error.cause)
    writeErrorLines(`preforkd: ${firstLineOfError(error)}`)
    process.exit(isSupervised ? supervisedExitCode(error) : error.exitCode)
  })
}
