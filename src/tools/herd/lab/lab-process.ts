/**
 * A child process of the lab. It is spawned through the launcher, so that it cannot outlive the
 * lab.
 */

import type { ChildProcess } from 'node:child_process'
import { KidError } from '../../../common/errors.js'
import { distFilePath } from '../../../common/package.js'
import {
  findLauncher,
  launchArguments,
  launchEnvironment,
} from '../../../system/processes/launcher.js'
import { signalProcess, startProcess } from '../../../system/processes/start-process.js'

/** How many characters to keep from the end of a process's stderr. */
const maxStderrChars = 2_000

/** A Node.js process that runs a file from `dist`. */
export class LabProcess {
  readonly #process: ChildProcess
  readonly #name: string
  #stderr = ''
  #hasExited = false
  /** Resolves when the process has been reaped. */
  readonly reaped: Promise<void>

  /**
   * `fds` become the child's file descriptors, starting at 3. It gets only PATH and `env`, so that
   * our environment cannot affect the measurement.
   */
  constructor(
    file: string,
    args: readonly string[],
    fds: readonly number[],
    env: NodeJS.ProcessEnv = {},
  ) {
    this.#name = file
    const launch = {
      keptDescriptorCount: 3 + fds.length,
      umask: undefined,
      chdir: undefined,
      filesToRead: [],
      identity: undefined,
    }
    const program = distFilePath(file)
    const launcherArgs = launchArguments(launch, process.execPath, [program, ...args])
    this.#process = startProcess(findLauncher(), launcherArgs, {
      env: launchEnvironment({ PATH: process.env.PATH, ...env }),
      stdio: ['ignore', 'ignore', 'pipe', ...fds],
      // Ctrl-C must reach only the lab, which then stops its processes in order.
      detached: true,
    })
    this.#process.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr = (this.#stderr + text).slice(-maxStderrChars)
    })
    this.reaped = new Promise((resolve) => {
      const end = () => {
        this.#hasExited = true
        resolve()
      }
      this.#process.once('close', end)
      this.#process.once('error', (error) => {
        this.#stderr += error.message
        end()
      })
    })
  }

  /** 0 if the spawn failed, in which case the process counts as exited. */
  get pid(): number {
    return this.#process.pid ?? 0
  }

  /**
   * Throws if the process has exited, because none should exit on its own.
   * @throws KidError whose cause is the error line from the process's stderr
   */
  assertRunning(): void {
    if (!this.#hasExited) return
    const { exitCode, signalCode } = this.#process
    const exitStatus = signalCode === null ? `code ${exitCode}` : signalCode
    const error = new KidError(`the lab process ${this.#name} exited with ${exitStatus}`)
    error.cause = findErrorLine(this.#stderr)
    throw error
  }

  sendSignal(signal: NodeJS.Signals): void {
    signalProcess(this.#process, signal)
  }
}

/**
 * Finds the error line in a Node.js crash dump, between source excerpt, stack and version. Falls
 * back to the last line.
 */
function findErrorLine(stderr: string): string {
  const lines = stderr.trim().split('\n')
  return [...lines].reverse().find((line) => /^\w*Error: /.test(line)) ?? lines.at(-1) ?? ''
}
