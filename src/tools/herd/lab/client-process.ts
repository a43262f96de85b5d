/**
 * Runs a load client in a separate process. The lab and the benchmarks send it one load at a time.
 */

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import pTimeout from 'p-timeout'
import { InternalError } from '../../../common/errors.js'
import { distFilePath } from '../../../common/package.js'
import { signalProcess } from '../../../system/processes/start-process.js'
import { connectionTimeoutMs, type LabLoad, type LabLoadResult } from './lab-load.js'

/** The load client has exited or timed out, so no further measurement is possible. */
export class LoadClientError extends InternalError {}

const neverAborted = new AbortController().signal

/**
 * The lab's load client. It opens a new connection for each request, at little CPU cost. It is
 * reused for a whole run, because a freshly started client is slow.
 */
export class ClientProcess {
  readonly #process: ChildProcess

  constructor() {
    // Do not inherit the environment or flags, so that the caller's settings cannot affect the
    // measurement. Detach the client so that Ctrl-C reaches only the caller.
    const env = { PATH: process.env.PATH }
    this.#process = fork(distFilePath('herd/lab-client.js'), { execArgv: [], env, detached: true })
  }

  /**
   * Generates one load at a time.
   * @throws LoadClientError on exit or timeout, or the signal's abort reason
   */
  async generateLoad(load: LabLoad, signal: AbortSignal = neverAborted): Promise<LabLoadResult> {
    signal.throwIfAborted()
    const finishedController = new AbortController()
    const combinedSignal = AbortSignal.any([signal, finishedController.signal])
    try {
      const answer = once(this.#process, 'message', { signal: combinedSignal })
      const end = once(this.#process, 'exit', { signal: combinedSignal }).then(() => {
        throw new LoadClientError('the load client exited')
      })
      this.#process.send(load)
      const message = new LoadClientError('the load client did not answer in time')
      const [result] = await pTimeout(Promise.race([answer, end]), {
        milliseconds: load.durationMs + 2 * connectionTimeoutMs,
        message,
      })
      return result
    } catch (error) {
      signal.throwIfAborted()
      throw error
    } finally {
      finishedController.abort()
    }
  }

  /** Kills the client and resolves when it has been reaped. */
  async stop(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return
    if (signalProcess(this.#process, 'SIGKILL')) await once(this.#process, 'exit')
  }
}
