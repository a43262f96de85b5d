/** Keeps a command from crashing on a failed write to stdout or stderr, or from losing output. */

import { exitCodes, firstLineOfError } from '../common/errors.js'

let firstStdoutError: NodeJS.ErrnoException | undefined
let isCommand = false

/**
 * The command then finishes its work, and keeps its exit code. Not for a server, which writes to
 * the descriptors itself.
 */
export function catchOutputErrors(): void {
  isCommand = true
  // Node.js clears `errored` of these streams when it emits the error.
  process.stdout.on('error', (error) => {
    firstStdoutError ??= error
  })
  process.stderr.on('error', () => {})
}

/**
 * Waits until a command's output is written. Node.js queues what does not fit into a pipe, and
 * `process.exit` would discard it. Does nothing for a server, whose stop has a time limit.
 */
export async function flushCommandOutput(): Promise<void> {
  for (const stream of isCommand ? [process.stdout, process.stderr] : []) {
    // The callback also runs after an error, such as EPIPE.
    if (stream.writableLength > 0) await new Promise((resolve) => stream.write('', resolve))
  }
}

/** For a command that only prints, and might never end otherwise. */
export function exitOnStdoutError(): void {
  process.stdout.once('error', () => exitCommand(0))
}

/** Exits with `code`, unless output was lost. A reader such as `head` may close early, though. */
export function exitCommand(code: number): never {
  const error: NodeJS.ErrnoException | null = firstStdoutError ?? process.stdout.errored
  if (error === null || error.code === 'EPIPE') process.exit(code)
  process.stderr.write(`preforkd: cannot write to standard output: ${firstLineOfError(error)}\n`)
  process.exit(exitCodes.failed)
}
