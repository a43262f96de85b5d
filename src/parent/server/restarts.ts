/** Reports the retries of `retryStart`, and stops a server whose `autoRestart` is off. */

import { NoRestartError } from '../../common/errors.js'
import { MAX_DURATION_MS, stringifyDuration } from '../../options/durations.js'
import type { ServerLifecycle } from './lifecycle.js'

/** Logs why an attempt of the first start has failed, once the output of its kids has been read. */
export async function logStartRetry(lifecycle: ServerLifecycle, retryInMs: number): Promise<void> {
  const { startupExits, options, parent, reporter } = lifecycle
  const createError = startupExits.endStartAttempt(options, parent?.state.pool.hasRunWithoutPort)
  await parent?.actions.outputFlushed
  const { message: reason, cause } = createError()
  // The cause is the kid's stack trace, which was held back so that it is logged only once.
  for (const line of String(cause).split('\n'))
    if (line !== '') reporter.logger.warn({ event: 'server.start_output' }, line)
  const nextStep =
    options.watch !== undefined && retryInMs === MAX_DURATION_MS
      ? 'waiting for a file to change'
      : `retrying in ${stringifyDuration(retryInMs)}`
  reporter.logger.error({ event: 'server.start_retrying', retryInMs }, `${reason}; ${nextStep}`)
  reporter.emit('startFailed', { reason, retryInMs })
}

/** Stops the server after its last kid has exited. `failures` kids did not exit with code 0. */
export function stopAfterLastKid(lifecycle: ServerLifecycle, failures: number): void {
  if (failures > 0) {
    const subject = failures === 1 ? 'a kid has' : `${failures} kids have`
    lifecycle.stopWithError(new NoRestartError(`${subject} failed, and autoRestart is off`))
    return
  }
  lifecycle.reporter.logger.info(
    { event: 'server.finished' },
    'the last kid has finished, and autoRestart is off',
  )
  // Deferred, to avoid re-entering the state machine from the step that reported this.
  setImmediate(() => void lifecycle.stop(true).catch(() => {}))
}
