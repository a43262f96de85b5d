/**
 * The child process of an upgrade (SIGUSR2): a new parent, started from the current files on disk,
 * that inherits the listeners.
 */

import type { ChildProcess } from 'node:child_process'
import { Socket } from 'node:net'
import pTimeout from 'p-timeout'
import {
  deployedWorkingDirectory,
  logicalCwdVariable,
  symlinkedWorkingDirectory,
} from '../../../common/directory.js'
import { parseNodeFlags } from '../../../options/node-flags.js'
import { CpuStarvation } from '../../../parent/kids/cpu-starvation.js'
import { escapeInvisibleCharacters } from '../../../parent/kids/kid-output.js'
import { eofTimeoutMs } from '../../../parent/kids/output-pipe.js'
import type { KeyedListener } from '../../../parent/loop/features.js'
import { LineSplitter } from '../../../protocol/line-splitter.js'
import { close, openSocketPair, writeText } from '../../../system/descriptors.js'
import type { PreforkdCommand } from '../../../system/processes/preforkd-command.js'
import {
  onSpawnError,
  signalProcess,
  startProcess,
} from '../../../system/processes/start-process.js'
import { newParentUpLine, stopLines } from './system/handover.js'
import { encodeHandover, type HandoverState } from './system/handover-format.js'

/** What Node.js is started with, after its own flags. */
export interface ScriptStart {
  /** The script and its arguments, perhaps after `--`. */
  readonly args: readonly string[]
  readonly env: NodeJS.ProcessEnv
}

/** Changes the start of a process that will run in `cwd`. */
export type RewriteStart = (start: ScriptStart, cwd: string | undefined) => ScriptStart

/** Like a kid, a new parent that has to wait for a CPU gets up to this many times its timeout. */
const maxTimeoutFactor = 10
/** A shorter wait for a CPU does not extend the timeout. */
const minCpuWaitMs = 1_000

/** The old parent's handle on the new parent, until that is up. */
export class NewParent {
  /** Carries the state that is handed over besides the listeners. */
  readonly socket: Socket
  readonly #process: ChildProcess
  /** Carries the new parent's answer, and afterwards the lines of `send`. */
  readonly #replySocket: Socket
  readonly #replyFd: number
  /**
   * Resolves when the new parent reports that it is up. Rejects with one sentence if it exits
   * first.
   */
  readonly #ready: Promise<void>
  /** Resolves when the new parent has exited or failed to spawn. */
  readonly #exited: Promise<void>
  /** Set during a graceful stop. When it fires, the new parent is killed. */
  #killTimer: NodeJS.Timeout | undefined

  /**
   * Spawns the script with this process's arguments. `env` is this parent's original environment,
   * from which the new one reads the service manager's settings. Throws if the pipes cannot be
   * created; `waitUntilUp` reports any later failure.
   */
  constructor(
    { nodePath, scriptPath }: PreforkdCommand,
    listeners: readonly KeyedListener[],
    env: NodeJS.ProcessEnv,
    state: HandoverState,
    rewriteStart: RewriteStart = (start) => start,
  ) {
    const { fileTrust, clientLimits } = state
    const [answerFd, theirAnswerFd] = openSocketPair()
    let sockets: readonly [number, number] | undefined
    try {
      sockets = openSocketPair()
      const { fds, env: variables } = encodeHandover(listeners, theirAnswerFd, state)
      const lockFds = clientLimits?.lockFd === undefined ? [] : [clientLimits.lockFd]
      const ignoresEnvFiles = Boolean(fileTrust?.users.length)
      const flags = ignoresEnvFiles ? flagsWithoutEnvFiles() : process.execArgv
      const args = [...(ignoresEnvFiles ? ['--'] : []), scriptPath, ...process.argv.slice(2)]
      const cwd = deployedWorkingDirectory()
      const start = rewriteStart({ args, env }, cwd)
      this.#process = startProcess(nodePath, [...flags, ...start.args], {
        cwd,
        env: { ...start.env, ...variables, [logicalCwdVariable]: symlinkedWorkingDirectory() },
        stdio: ['inherit', 'inherit', 'inherit', ...fds, sockets[1], ...lockFds],
      })
    } catch (error) {
      close(answerFd)
      if (sockets !== undefined) close(sockets[0])
      throw error
    } finally {
      close(theirAnswerFd)
      if (sockets !== undefined) close(sockets[1])
    }
    this.socket = new Socket({ fd: sockets[0] })
    // The new parent has died. Its exit reports that.
    this.socket.on('error', () => {})
    // The new parent must outlive this one.
    this.#process.unref()
    this.socket.unref()
    this.#exited = new Promise((resolve) => {
      this.#process.once('exit', () => resolve())
      onSpawnError(this.#process, () => resolve())
    })
    this.#replyFd = answerFd
    this.#replySocket = new Socket({ fd: answerFd }).unref()
    this.#ready = waitForUpReply(this.#process, this.#replySocket)
    this.#ready.catch(() => {})
  }

  /** The new parent's pid; -1 if it failed to spawn. */
  get pid(): number {
    return this.#process.pid ?? -1
  }

  /**
   * Resolves once the new parent is up. Rejects if it exits first or is not up within `timeoutMs`,
   * not counting its waits for a CPU. After a rejection the process is gone.
   */
  async waitUntilUp(timeoutMs: number): Promise<void> {
    const startedAt = performance.now()
    const latestAt = startedAt + maxTimeoutFactor * timeoutMs
    const starvation = new CpuStarvation(() => this.#process.pid, startedAt)
    const isUp = this.#ready.then(() => true)
    try {
      let milliseconds = timeoutMs
      while (!(await pTimeout(isUp, { milliseconds, fallback: () => false }))) {
        milliseconds = Math.min(starvation.takeCpuWaitMs(), latestAt - performance.now())
        if (milliseconds < minCpuWaitMs)
          throw new Error(`the new parent did not start within ${timeoutMs} ms`)
      }
    } catch (error) {
      // Wait for its exit, because it may hold resources such as the pid file's lock.
      await this.ensureExited()
      throw error
    }
  }

  /** Sends a short line at once, because this process may exit next. Returns whether it did. */
  send(line: string): boolean {
    return !this.#replySocket.destroyed && writeText(this.#replyFd, line) === line.length
  }

  /** Calls `stop` if the new parent is asked to stop. Call this once that parent is up. */
  onStopRequest(stop: (graceful: boolean) => void): void {
    const onLine = (line: string): void => {
      if (line === stopLines.graceful || line === stopLines.quick) stop(line === stopLines.graceful)
    }
    const splitter = new LineSplitter(onLine, () => this.disconnect())
    this.#replySocket.on('data', (chunk: Buffer) => splitter.feed(chunk, chunk.length))
    // If this fails, the new parent is gone.
    this.send(`${stopLines.offer}\n`)
  }

  /** Ends `send` and `onStopRequest`. */
  disconnect(): void {
    this.#replySocket.destroy()
  }

  /**
   * Stops the new parent: gracefully within `timeoutMs`, so that its kids finish their connections,
   * or with 0 immediately. Resolves when it has exited.
   */
  stop(timeoutMs = 0): Promise<void> {
    // Keep this process alive until the new parent has exited.
    this.#process.ref()
    if (timeoutMs === 0) signalProcess(this.#process, 'SIGKILL')
    else if (this.#killTimer === undefined) {
      // Send SIGTERM only once, because a second one would turn it into a quick stop.
      signalProcess(this.#process, 'SIGTERM')
      this.#killTimer = setTimeout(() => void this.stop(), timeoutMs)
      void this.#exited.then(() => clearTimeout(this.#killTimer))
    }
    return this.#exited
  }

  /**
   * Resolves when the new parent has exited. Kills it unless it is stopping gracefully, since it
   * may then have connections.
   */
  ensureExited(): Promise<void> {
    return this.#killTimer === undefined ? this.stop() : this.#exited
  }
}

/**
 * Node.js applies the NODE_OPTIONS of an env file before any of our code can check who wrote it. It
 * even finds --env-file among the app's arguments, unless `--` comes first. Its own optional
 * files are omitted: the new parent inherits the variables that they had at startup.
 */
function flagsWithoutEnvFiles(): string[] {
  const flags = parseNodeFlags(process.execArgv).filter(
    ({ name }) => name !== '--env-file-if-exists',
  )
  return flags.flatMap(({ originalArgs }) => originalArgs)
}

function waitForUpReply(child: ChildProcess, answerSocket: Socket): Promise<void> {
  const isClosed = new Promise<void>((resolve) => answerSocket.once('close', () => resolve()))
  return new Promise<void>((resolve, reject) => {
    let reason = ''
    // On a read error, the new parent's exit is more informative.
    answerSocket.on('error', () => {})
    answerSocket.on('data', (chunk) => {
      if (String(chunk) === newParentUpLine) resolve()
      else reason = `: ${escapeInvisibleCharacters(String(chunk))}`
    })
    onSpawnError(child, reject)
    child.once('exit', async (code, signal) => {
      // Its last message may still be in the socket.
      await pTimeout(isClosed, { milliseconds: eofTimeoutMs, fallback: () => {} })
      const exitDescription = signal === null ? `with exit code ${code}` : `by ${signal}`
      // A new parent that exits before it has read the handover cannot report why.
      if (reason === '' && signal === null) reason = ': see standard error for the cause'
      reject(new Error(`the new parent ended ${exitDescription} before it was up${reason}`))
    })
  })
}
