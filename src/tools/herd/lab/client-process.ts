/** Runs a load client as a process of its own. The lab and every bench send it one load after another. */

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath, pathToFileURL } from 'node:url'
import pTimeout from 'p-timeout'
import { InternalError } from '../../../errors.js'
import { builtFile } from '../../../package.js'
import { connectionLimit, type LabLoad, type LabLoadResult } from './lab-load.js'

/** The client has ended or does not answer, so nothing more can be measured. */
export class ClientGone extends InternalError {}

const never = new AbortController().signal

/** A program that answers each message with one. It serves a whole run: a client that has just started is slow. */
export class AskedProcess {
  readonly #process: ChildProcess

  /** `execArgv` are flags of Node.js that the program needs. */
  constructor(program: URL, execArgv: readonly string[] = []) {
    // An empty environment and no other flags, so that the caller's own settings do not change what is measured. Keys
    // typed at the terminal are for the caller, not for the client.
    const env = { PATH: process.env.PATH }
    this.#process = fork(fileURLToPath(program), { execArgv: [...execArgv], env, detached: true })
  }

  /** Asks, one question at a time. @throws ClientGone, also when the answer takes so long; or the signal's reason */
  async ask(question: object, milliseconds: number, signal: AbortSignal = never): Promise<unknown> {
    signal.throwIfAborted()
    const over = new AbortController()
    const either = AbortSignal.any([signal, over.signal])
    try {
      const answer = once(this.#process, 'message', { signal: either })
      const end = once(this.#process, 'exit', { signal: either }).then(() => {
        throw new ClientGone('the load client exited')
      })
      this.#process.send(question)
      const message = new ClientGone('the load client did not answer in time')
      const [result] = await pTimeout(Promise.race([answer, end]), { milliseconds, message })
      return result
    } catch (error) {
      signal.throwIfAborted()
      throw error
    } finally {
      over.abort()
    }
  }

  /** Ends the client at once. Resolves when it is reaped. */
  async stop(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return
    const ended = once(this.#process, 'exit')
    this.#process.kill('SIGKILL')
    await ended
  }
}

/** The lab's client: its connections are all new, and cost it little. */
export class ClientProcess extends AskedProcess {
  constructor() {
    super(pathToFileURL(builtFile('herd/lab-client.js')))
  }

  /** Makes a load. One at a time. @throws ClientGone, or the signal's reason */
  make(load: LabLoad, signal?: AbortSignal): Promise<LabLoadResult> {
    const milliseconds = load.milliseconds + 2 * connectionLimit
    return this.ask(load, milliseconds, signal) as Promise<LabLoadResult>
  }
}
