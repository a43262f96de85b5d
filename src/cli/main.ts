/** The command: runs what its flags ask for, ends with the exit code that says whose fault it was. */

import { exitCodes, PreforkdError, reasonOf, SystemError } from '../errors.js'
import { keepSignals } from '../features/service/signals.js'
import { startWithoutLoaded } from './without-loaded.js'

async function main(): Promise<number> {
  // Loading the rest takes a moment, and a script may send HUP as soon as it has started the server.
  keepSignals()
  await startWithoutLoaded()
  const { runCommand } = await import('./run-command.js')
  return runCommand(process.argv.slice(2))
}

/** If this process was to take over from an old parent, tells that one why it cannot. */
async function tellOldParent(why: string): Promise<void> {
  if (process.env.PREFORKD_BEQUEST === undefined) return
  const { Handover } = await import('../features/service/system/handover.js')
  Handover.take(process.env)?.discard(why)
}

/** What the system has refused to Node.js: its trace would show only where in preforkd that was. */
function refusalOf(error: unknown): SystemError | undefined {
  const { syscall, code, path } = error as NodeJS.ErrnoException
  return syscall === undefined || code === undefined
    ? undefined
    : new SystemError(syscall, code, path)
}

/** Runs the command. The process ends with it. */
export function command(): void {
  main().then(
    (code) => {
      const { errored } = process.stdout
      // The reader of a pipe may have seen enough, as `head` has.
      const lost = errored !== null && (errored as NodeJS.ErrnoException).code !== 'EPIPE'
      if (lost)
        process.stderr.write(`preforkd: cannot write to standard output: ${reasonOf(errored)}\n`)
      process.exit(lost ? exitCodes.failed : code)
    },
    async (thrown: unknown) => {
      const error = refusalOf(thrown) ?? thrown
      if (!(error instanceof PreforkdError)) throw error
      await tellOldParent(error.message).catch(() => {})
      // The details come first and the sentence last, where people look.
      if (typeof error.cause === 'string' && error.cause !== '')
        process.stderr.write(`${error.cause}\n`)
      process.stderr.write(`preforkd: ${reasonOf(error)}\n`)
      process.exit(error.exitCode)
    },
  )
}
