/**
 * The child process of an upgrade (SIGUSR2): a new parent, started from the current files on disk,
 * that inherits the listeners.
 */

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

/** The old parent's handle on the new parent, until that is up. */
export class Heir {
  /** Carries the state that is handed over besides the listeners. */
  readonly socket: Socket
  readonly #process: ChildProcess
  /**
   * Resolves when the new parent reports that it is up. Rejects with one sentence if it exits
   * first.
   */
  readonly #answer: Promise<void>
  /** Resolves when the new parent has exited or failed to spawn. */
  readonly #gone: Promise<void>
  /** Set during a graceful stop. When it fires, the new parent is killed. */
  #latest: NodeJS.Timeout | undefined

  /**
   * Spawns the same command again. `env` is this parent's original environment, from which the new
   * one reads the service manager's settings. Throws if the pipes cannot be created; `waitUntilUp`
   * reports any later failure.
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
    // The new parent has died. Its exit reports that.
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

  /** The new parent's pid; -1 if it failed to spawn. */
  get pid(): number {
    return this.#process.pid ?? -1
  }

  /**
   * Resolves once the new parent is up. Rejects if it exits first or is not up within `timeoutMs`.
   * After a rejection the process is gone.
   */
  async up(patience: number): Promise<void> {
    try {
      await pTimeout(this.#answer, {
        milliseconds: patience,
        message: `the new parent did not start within ${patience} ms`,
      })
    } catch (error) {
      // Wait for its exit, because it may hold resources such as the pid file's lock.
      await this.leave()
      throw error
    }
  }

  /**
   * Stops the new parent: gracefully within `timeoutMs`, so that its kids finish their connections,
   * or with 0 immediately. Resolves when it has exited.
   */
  end(patience = 0): Promise<void> {
    // Keep this process alive until the new parent has exited.
    this.#process.ref()
    if (patience === 0) signalProcess(this.#process, 'SIGKILL')
    else if (this.#latest === undefined) {
      // Send SIGTERM only once, because a second one would turn it into a quick stop.
      signalProcess(this.#process, 'SIGTERM')
      this.#latest = setTimeout(() => void this.end(), patience)
      void this.#gone.then(() => clearTimeout(this.#latest))
    }
    return this.#gone
  }

  /**
   * Resolves when the new parent has exited. Kills it unless it is stopping gracefully, since it
   * may then have connections.
   */
  leave(): Promise<void> {
    return this.#latest === undefined ? this.end() : this.#gone
  }
}

function answerOf(heir: ChildProcess, readFd: number): Promise<void> {
  const answer = new Socket({ fd: readFd, writable: false }).unref()
  const isClosed = new Promise<void>((resolve) => answer.once('close', () => resolve()))
  return new Promise<void>((resolve, reject) => {
    let why = ''
    // On a read error, the new parent's exit is more informative.
    answer.on('error', () => {})
    answer.on('data', (said) => {
      if (String(said) === heirIsUp) resolve()
      else why = `: ${escapeUnseen(String(said))}`
    })
    whenNotStarted(heir, reject)
    heir.once('exit', async (code, signal) => {
      // Its last message may still be in the pipe.
      await pTimeout(isClosed, { milliseconds: afterlife, fallback: () => {} })
      const how = signal === null ? `with exit code ${code}` : `by ${signal}`
      // Versions before the first release cannot read the handover, and never report why they exit.
      if (why === '' && signal === null) {
        why =
          ': see standard error for the cause; if that release is too old for an upgrade, restart the server'
      }
      reject(new Error(`the new parent ended ${how} before it was up${why}`))
    })
  })
}
