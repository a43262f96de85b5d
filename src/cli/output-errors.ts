/** Keeps a failed write to stdout or stderr from crashing a command. */

let firstStdoutError: NodeJS.ErrnoException | undefined

/**
 * The command then finishes its work, and keeps its exit code. Not for a server, which writes to
 * the descriptors itself.
 */
export function catchOutputErrors(): void {
  // Node.js clears `errored` of these streams when it emits the error.
  process.stdout.on('error', (error) => {
    firstStdoutError ??= error
  })
  process.stderr.on('error', () => {})
}

/** The error that has cost output, if any. Not EPIPE: a reader such as `head` may close early. */
export function findStdoutFailure(): Error | undefined {
  const error: NodeJS.ErrnoException | null = firstStdoutError ?? process.stdout.errored
  return error === null || error.code === 'EPIPE' ? undefined : error
}
