/** A process of the lab. It is started by the launcher, so that it never outlives the lab, and is stopped and reaped here. */

import { type ChildProcess, spawn } from 'node:child_process'
import { KidError } from '../../../errors.js'
import { builtFile } from '../../../package.js'
import {
  findLauncher,
  launchArguments,
  launchEnvironment,
} from '../../../system/processes/launcher.js'

/** How many characters of a process's standard error are kept. */
const mostSaid = 2_000

/** One process of the lab: Node.js with a file of `dist`. */
export class LabProcess {
  readonly #process: ChildProcess
  readonly #name: string
  #said = ''
  #over = false
  /** Resolves when the process is reaped. */
  readonly ended: Promise<void>

  /**
   * `fds` become its descriptors from 3 on. Its environment is only PATH and `env`, so that ours does not change what is
   * measured.
   */
  constructor(
    file: string,
    args: readonly string[],
    fds: readonly number[],
    env: NodeJS.ProcessEnv = {},
  ) {
    this.#name = file
    const launch = {
      descriptors: 3 + fds.length,
      umask: undefined,
      chdir: undefined,
      reads: [],
      identity: undefined,
    }
    const program = builtFile(file)
    const words = launchArguments(launch, process.execPath, [program, ...args])
    this.#process = spawn(findLauncher(), words, {
      env: launchEnvironment({ PATH: process.env.PATH, ...env }),
      stdio: ['ignore', 'ignore', 'pipe', ...fds],
      // Keys typed at the terminal are for the lab, which ends its processes in order.
      detached: true,
    })
    this.#process.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#said = (this.#said + text).slice(-mostSaid)
    })
    this.ended = new Promise((resolve) => {
      const end = () => {
        this.#over = true
        resolve()
      }
      this.#process.once('close', end)
      this.#process.once('error', (error) => {
        this.#said += error.message
        end()
      })
    })
  }

  /** 0 if the process could not be started. It has then already ended. */
  get pid(): number {
    return this.#process.pid ?? 0
  }

  /**
   * Throws if the process has ended, because none should end by itself. @throws KidError; its cause is the process's last
   * sentence
   */
  check(): void {
    if (!this.#over) return
    const { exitCode, signalCode } = this.#process
    const how = signalCode === null ? `code ${exitCode}` : signalCode
    const error = new KidError(`the lab process ${this.#name} exited with ${how}`)
    error.cause = sentenceIn(this.#said)
    throw error
  }

  kill(signal: NodeJS.Signals): void {
    if (!this.#over) this.#process.kill(signal)
  }
}

/** Finds the error in the output of Node.js, among source, stack and version. Without one, returns the last line. */
function sentenceIn(said: string): string {
  const lines = said.trim().split('\n')
  return [...lines].reverse().find((line) => /^\w*Error: /.test(line)) ?? lines.at(-1) ?? ''
}
