/** An upgrade, on USR2: starts a new parent from the files on disk now. It inherits the listeners. */

import type { ChildProcess } from 'node:child_process'
import { Socket } from 'node:net'
import pTimeout from 'p-timeout'
import { asNamed, linkedDirectory } from '../../directory.js'
import { escapeUnseen } from '../../parent/kids/kid-output.js'
import { afterlife } from '../../parent/kids/output-pipe.js'
import type { KeyedListener } from '../../parent/loop/attached.js'
import { close, openPipe, openSocketPair } from '../../system/descriptors.js'
import {
  signalProcess,
  startProcess,
  whenNotStarted,
} from '../../system/processes/start-process.js'
import { heirIsUp } from './system/handover.js'
import { writeTestament } from './system/testament.js'

/** The new parent, until it is up. */
export class Heir {
  /** For what is left to it beside the listeners. */
  readonly socket: Socket
  readonly #process: ChildProcess
  /** Settles when the new parent says that it is up. Rejects with one sentence if it ends before that. */
  readonly #answer: Promise<void>
  /** Settles when the new parent has ended, or could not be started. */
  readonly #gone: Promise<void>
  /** Set once it was told to end gracefully: then it is killed. */
  #latest: NodeJS.Timeout | undefined

  /**
   * Starts the same command again. `env` is the environment that this parent was started with: the new one takes the
   * settings of the service manager from it. Throws if there are no descriptors for its pipes; any later failure comes from
   * `up`.
   */
  constructor(left: readonly KeyedListener[], env: NodeJS.ProcessEnv, firstKid: number) {
    const answer = openPipe()
    let sockets: readonly [number, number] | undefined
    try {
      sockets = openSocketPair()
      const { fds, env: variables } = writeTestament(left, answer.writeFd, firstKid)
      const [program = '', ...args] = process.argv.slice(1)
      const command = [...process.execArgv, asNamed(program), ...args]
      this.#process = startProcess(process.execPath, command, {
        cwd: linkedDirectory(),
        env: { ...env, ...variables },
        stdio: ['inherit', 'inherit', 'inherit', ...fds, sockets[1]],
      })
    } catch (error) {
      close(answer.readFd)
      if (sockets !== undefined) close(sockets[0])
      throw error
    } finally {
      close(answer.writeFd)
      if (sockets !== undefined) close(sockets[1])
    }
    this.socket = new Socket({ fd: sockets[0] })
    // The new parent has ended, which its exit tells.
    this.socket.on('error', () => {})
    // The new parent must outlive this one.
    this.#process.unref()
    this.socket.unref()
    this.#gone = new Promise((resolve) => {
      this.#process.once('exit', () => resolve())
      whenNotStarted(this.#process, () => resolve())
    })
    this.#answer = answerOf(this.#process, answer.readFd)
    this.#answer.catch(() => {})
  }

  /** The pid of the new parent; -1 if there is none. */
  get pid(): number {
    return this.#process.pid ?? -1
  }

  /**
   * Settles once the new parent is up. Rejects if it ends before that, or is not up within `patience` milliseconds. Then it
   * has ended.
   */
  async up(patience: number): Promise<void> {
    try {
      await pTimeout(this.#answer, {
        milliseconds: patience,
        message: `the new parent did not start within ${patience} ms`,
      })
    } catch (error) {
      // The new parent may hold things such as the lock of the pid file. They are free only when it has ended.
      await this.leave()
      throw error
    }
  }

  /**
   * Ends the new parent: gracefully within `patience` milliseconds, so that its kids finish their connections, or at once.
   * Settles when it has ended.
   */
  end(patience = 0): Promise<void> {
    // From here on this process waits for it.
    this.#process.ref()
    if (patience === 0) signalProcess(this.#process, 'SIGKILL')
    else if (this.#latest === undefined) {
      // Once: another SIGTERM would make it hurry.
      signalProcess(this.#process, 'SIGTERM')
      this.#latest = setTimeout(() => void this.end(), patience)
      void this.#gone.then(() => clearTimeout(this.#latest))
    }
    return this.#gone
  }

  /** Settles when the new parent has ended. Kills it, unless it was told to end gracefully: it may have connections. */
  leave(): Promise<void> {
    return this.#latest === undefined ? this.end() : this.#gone
  }
}

function answerOf(heir: ChildProcess, readFd: number): Promise<void> {
  const answer = new Socket({ fd: readFd, writable: false }).unref()
  const isClosed = new Promise<void>((resolve) => answer.once('close', () => resolve()))
  return new Promise<void>((resolve, reject) => {
    let why = ''
    // If it cannot be read, the exit of the new parent says more.
    answer.on('error', () => {})
    answer.on('data', (said) => {
      if (String(said) === heirIsUp) resolve()
      else why = `: ${escapeUnseen(String(said))}`
    })
    whenNotStarted(heir, reject)
    heir.once('exit', async (code, signal) => {
      // Its last word may not have been read yet.
      await pTimeout(isClosed, { milliseconds: afterlife, fallback: () => {} })
      const how = signal === null ? `with exit code ${code}` : `by ${signal}`
      // Releases from before the first one cannot read what is left to them, and never say why they end.
      if (why === '' && signal === null) {
        why =
          ': see standard error for the cause; if that release is too old for an upgrade, restart the server'
      }
      reject(new Error(`the new parent ended ${how} before it was up${why}`))
    })
  })
}
